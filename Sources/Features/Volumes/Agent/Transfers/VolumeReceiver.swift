import Basics
import FeatureKit
import Membership
import NIOCore
import NodeKit
import Platform

/// The part of the node that gets volumes in a move or a restore.
struct VolumeReceiver: FeatureOperation {
  private typealias TransferFilter = @Sendable (VolumeLocation.ActiveTransfer) -> Bool

  private static let lookInterval = Duration.seconds(3)
  private static let unmountLimit = Duration.seconds(300)
  private static let senderAttempts = 40
  /// The other node sends nothing while it passes over files that have not changed.
  private static let longestSilence = Duration.seconds(900)

  let agent: any NodeAccess
  let repository: @Sendable (_ volume: String) async throws -> ResticRepository

  private var directories: VolumeDirectories { VolumeDirectories(directory) }

  /// Does a stage's work, which may have been done before.
  func take(_ stage: TransferStage, of volumes: [String], in group: UInt64) async throws {
    guard let first = volumes.first else { return }
    let isWanted: TransferFilter = { $0.group == group && $0.stage == stage }
    try await whileWanted(first, isWanted) {
      var parts: [(TransferDirectory, VolumeLocation.ActiveTransfer)] = []
      for volume in volumes {
        let transfer = try await transfer(of: volume, isWanted)
        if stage != .copying { try await awaitUnmounted(volume) }
        if transfer.snapshot != nil || transfer.source != nil {
          parts.append((try TransferDirectory(of: volume, in: group, directories), transfer))
        } else if try await !directories.has(volume) {
          throw Failure("it lacks the directory")
        }
      }
      switch stage {
      case .copying:
        try await writing(parts.map(\.1)) { [parts] in
          try await DirectoryCopy.catchUp { try await fetch(parts, isLast: false) }
        }
      case .stopping:
        try await writing(parts.map(\.1)) { [parts] in try await fetch(parts, isLast: true) }
      case .installing: try await TransferDirectory.install(parts.map(\.0))
      case .arrived, .failed: break
      }
    }
  }

  private func fetch(_ parts: [(TransferDirectory, VolumeLocation.ActiveTransfer)], isLast: Bool)
    async throws
  {
    for (transferDirectory, transfer) in parts where try await !transferDirectory.isWhole {
      guard let source = transfer.source?.node?.preferring(settings.peers) else {
        try await transferDirectory.restore(
          transfer.snapshot ?? "",
          from: existingRepository(of: transfer.original ?? transferDirectory.volume))
        continue
      }
      try await whileSenderRestarts {
        try await receive(transferDirectory, from: source, isLast: isLast)
      }
    }
  }

  private func receive(
    _ transferDirectory: TransferDirectory, from source: NodeAddress, isLast: Bool
  )
    async throws
  {
    let volume = transferDirectory.volume
    @Sendable func silence(_ error: any Error) -> APIError {
      APIError("\(error)", code: .volumeBusy, .unreachable)
    }
    try await transferDirectory.receive { since, pass, pipe in
      let route = API.volumeChanges.with(.volume, volume).with(.since, since).with(.pass, pass)
      do { try await pull(route, from: source, into: pipe) } catch
        where error.exitStatus == .unreachable
      {
        throw await senderError(of: route, at: source) ?? silence(error)
      }
    }
    guard isLast else { return }
    // A sender of release 0.7.0 needs the parameter.
    let route = API.volumeDigest.with(.volume, volume).with(.countsAliases, false)
    try await transferDirectory.verify {
      do { return try await digest(route, at: source) } catch
        where error.exitStatus == .unreachable
      {
        throw silence(error)
      }
    }
  }

  /// Runs work that takes room on the disk of the volumes.
  private func writing(
    _ transfers: [VolumeLocation.ActiveTransfer],
    _ work: @escaping @Sendable () async throws -> Void
  ) async throws {
    guard transfers.contains(where: \.keepsReserve) else { return try await work() }
    try await directories.keepingReserve(work)
  }

  /// Repeats work while the other node does not answer. If that node is down, the leader ends the
  /// transfer sooner.
  private func whileSenderRestarts(_ work: () async throws -> Void) async throws {
    for _ in 1..<Self.senderAttempts {
      do { return try await work() } catch let error as APIError where error.code == .volumeBusy {
        try await Task.sleep(for: Self.lookInterval)
      }
    }
    try await work()
  }

  // MARK: What the log says

  /// Returns the transfer if it is under way, and for this node. It waits for a leader.
  private func transfer(of volume: String, _ isWanted: TransferFilter) async throws
    -> VolumeLocation.ActiveTransfer
  {
    while true {
      do {
        guard let transfer = try await agent.place(of: volume).way, isWanted(transfer),
          transfer.receiver == agent.key?.description
        else { throw Failure("the transfer has ended") }
        return transfer
      } catch  where error.exitStatus.mayPass {
        try await Task.sleep(for: .seconds(1))
      }
    }
  }

  /// Runs `work`, and cancels it once the transfer has gone on in another way.
  private func whileWanted(
    _ volume: String, _ isWanted: @escaping TransferFilter,
    _ work: @escaping @Sendable () async throws -> Void
  ) async throws {
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask(operation: work)
      tasks.addTask {
        while true {
          try await Task.sleep(for: Self.lookInterval)
          _ = try await transfer(of: volume, isWanted)
        }
      }
      do { try await tasks.next() } catch {
        throw Failure("\(settings.name) did not get it (\(error))")
      }
    }
  }

  // MARK: Where the data comes from

  private func existingRepository(of volume: String) async throws -> ResticRepository {
    _ = try directories.path(of: volume)
    let repository = try await repository(volume)
    guard try await repository.exists() else { throw Failure("the target has no backup of it") }
    return repository
  }

  private func pull(_ route: API.Get<[UInt8]>, from source: NodeAddress, into pipe: DirectoryPipe)
    async throws
  {
    func write(_ bytes: [UInt8]) async throws {
      // This node's own disk is no silence of the sender.
      do { try await pipe.write(bytes) } catch let error as Failure { throw Failure(error.message) }
    }
    var part: [UInt8] = []
    try await whileBusy {
      try await agent.caller.stream(route, from: source, silence: Self.longestSilence) { bytes in
        part.reserveCapacity(DirectoryPipe.partSize)
        part.append(contentsOf: bytes.readableBytesView)
        if part.count >= DirectoryPipe.partSize / 2 {
          try await write(exchange(&part, with: []))
        }
      }
    }
    try await write(part)
  }

  /// Returns why the sender has broken a pass off; nil if it does not say that.
  private func senderError(of route: API.Get<[UInt8]>, at source: NodeAddress) async -> (any Error)?
  {
    do {
      // A sender that has met no error begins the pass again.
      try await agent.caller.stream(route, from: source, silence: .seconds(5)) { _ in
        throw CancellationError()
      }
      return nil
    } catch {
      return (error as? APIError)?.code == .volumeUnsent ? error : nil
    }
  }

  private func digest(_ route: API.Get<String>, at source: NodeAddress) async throws -> String {
    try await whileBusy {
      try await agent.call(
        route, at: source, timeout: ProgramOptions.longest)
    }
  }

  private func awaitUnmounted(_ volume: String) async throws {
    let deadline = Deadline(after: Self.unmountLimit)
    try await whileBusy {
      guard !deadline.hasPassed else {
        throw Failure("a pod still has it mounted. Delete that pod")
      }
      try await VolumeSender(agent).requireUnmounted(volume)
    }
  }

  private func whileBusy<Value>(_ work: () async throws -> Value) async throws -> Value {
    while true {
      do { return try await work() } catch let error as APIError
        where error.code == .volumeBusy
      {
        try await Task.sleep(for: .milliseconds(100))
      }
    }
  }
}
