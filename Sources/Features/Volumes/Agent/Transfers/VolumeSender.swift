import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform

/// The part of the node that has a volume in a move. It answers only the node that gets it.
struct VolumeSender: FeatureOperation {
  /// The last pass of each volume that has failed. A stream has no place for its error, so the
  /// receiver asks for the same pass again, and gets this.
  private static let failures = Shared<[String: (pass: UInt64, reason: String)]>([:])

  let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  private var directories: VolumeDirectories { VolumeDirectories(directory) }

  func changes(_ call: any RouteCall<Nothing>) async throws -> StreamedAnswer {
    let (volume, transfer) = try await sendable(call)
    let transferDirectory = try TransferDirectory(of: volume, in: transfer.group, directories)
    let since = try call.query.number(.since) ?? 0
    let pass = try call.query.number(.pass) ?? 0
    if let failure = Self.failures.value[volume], failure.pass == pass {
      throw APIError(
        "\(settings.name) cannot send it: \(failure.reason)", code: .volumeUnsent, .failed)
    }
    return { send in
      do {
        try await transferDirectory.send(since: since, as: pass, isLast: transfer.stage != .copying)
        {
          while let part = try await $0.next() { try await send(part) }
        }
      } catch {
        if error is Failure { Self.failures.withLock { $0[volume] = (pass, "\(error)") } }
        logger.warning("the volume \(volume) was not sent: \(error)")
        throw error
      }
    }
  }

  func digest(_ call: any RouteCall<Nothing>) async throws -> String {
    let digest = try await DirectoryDigest.inChild(of: directories.path(of: sendable(call).volume))
    // No pod may have mounted it meanwhile.
    _ = try await sendable(call)
    return digest
  }

  /// Throws unless the caller may read a volume now: it is moving there, and no pod has it if this
  /// is the last pass.
  private func sendable(_ call: any RouteCall<Nothing>) async throws -> (
    volume: String, transfer: VolumeLocation.ActiveTransfer
  ) {
    let volume = call.query[.volume] ?? ""
    _ = try directories.path(of: volume)
    let place: VolumeLocation
    do { place = try await agent.place(of: volume) } catch  where error.exitStatus.mayPass {
      throw APIError("no leader answers", code: .volumeBusy, .timedOut)
    }
    guard let transfer = place.way, try transfer.receiver == call.key.description,
      let source = transfer.source?.node, source.key == agent.key
    else { throw APIError.forbidden }
    guard try await directories.has(volume) else {
      throw Failure("\(settings.name) lacks its directory")
    }
    if transfer.stage != .copying { try await requireUnmounted(volume) }
    return (volume, transfer)
  }

  func requireUnmounted(_ volume: String) async throws {
    let deadline = Deadline(after: .seconds(5))
    while try await !PodPause().users(of: [volume]).isEmpty {
      guard !deadline.hasPassed else {
        throw APIError(
          "a pod on \(settings.name) still has it mounted", code: .volumeBusy, .timedOut)
      }
      try await Task.sleep(for: .milliseconds(50))
    }
  }
}
