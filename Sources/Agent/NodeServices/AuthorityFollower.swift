import AgentAPI
import Certificates
import Logging
import Membership
import NodeFiles
import NodeRuntime
import Platform

/// Follows rotations of the Kubernetes CA that no command brings to this control-plane node.
///
/// Nodes restart their API servers for it, so `muster kubernetes rotate-ca` asks one after another.
/// A node that was not asked follows by itself: at once after a start, else later.
struct AuthorityFollower: NodeService {
  let ownID: NodeID?
  let log: any ClusterLog
  /// Has the log record a rotation that only this node's files know of.
  let resume: @Sendable () async throws -> Void
  /// Brings this node to the stage in the log.
  let adopt: @Sendable () async throws -> Void
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    while await !log.confirm(within: .seconds(5)) {
      guard await clock.sleep(.seconds(1)) else { return }
    }
    var isResumed = (try? await resume()) != nil
    var adopted: AuthorityRotation?
    var (seen, due) = (log.memberDirectory.rotation, clock.now)
    repeat {
      if !isResumed { isResumed = (try? await resume()) != nil }
      let (version, members) = (log.applied.version, log.memberDirectory)
      if members.rotation != seen {
        // The command may have been interrupted. Even then, nodes take turns.
        let turn = members.controlPlane.firstIndex { $0.id == ownID } ?? 0
        (seen, due) = (members.rotation, clock.now + Duration.seconds(900 + 120 * turn).nanoseconds)
      }
      if seen != adopted, clock.now >= due {
        do {
          try await adopt()
          adopted = seen
        } catch  where !Task.isCancelled {
          logger.warning("this node does not follow the rotation of the CA yet: \(error)")
          due = clock.now + Duration.seconds(15).nanoseconds
        } catch {}
      }
      if isResumed, seen == adopted { await log.applied.wait(above: version) }
    } while await clock.sleep(.seconds(5))
  }
}

/// Follows rotations on a worker. Its supervisor then renews certificates that no trusted authority
/// signed.
struct WorkerAuthorityFollower: NodeService {
  let notice: @Sendable () -> RotationNotice?
  let listChanges: VersionSignal
  /// Returns the certificates that a control-plane node trusts.
  let fetch: @Sendable () async throws -> String
  let files: KubernetesFiles
  /// Called after the files have changed.
  let changed: @Sendable () async throws -> Void
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    var (adopted, lastError) = (RotationNotice?.none, "")
    while !Task.isCancelled {
      let version = listChanges.version
      guard let notice = notice(), notice != adopted else {
        await listChanges.wait(above: version)
        continue
      }
      do {
        if try await adopt(notice) { adopted = notice }
      } catch  where !Task.isCancelled {
        if "\(error)" != lastError { logger.warning("the Kubernetes CA is outdated: \(error)") }
        lastError = "\(error)"
      } catch {}
      await clock.sleep(.seconds(2))
    }
  }

  /// Returns false if the control-plane node that answered does not have the new certificate yet.
  private func adopt(_ notice: RotationNotice) async throws -> Bool {
    var text = try files.authorityPEM()?.certificate ?? ""
    let known = KubernetesAuthority.certificates(inPEM: text)
    if let new = known[notice.certificate] {
      guard let retired = notice.retired, known[retired] != nil else { return true }
      text = new
    } else {
      let theirs = try await fetch()
      guard let new = KubernetesAuthority.certificates(inPEM: theirs)[notice.certificate] else {
        return false
      }
      text = notice.retired == nil ? theirs : new
    }
    try files.store(certificate: text, key: nil)
    logger.notice("the Kubernetes CA has changed")
    try await changed()
    return true
  }
}
