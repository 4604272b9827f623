import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections
import Transport

/// Follows a rotation of the Kubernetes CA if its command has not reached this control-plane node.
///
/// Nodes restart their API servers for it, so `muster kubernetes rotate-ca` asks one after another.
/// A node that was not asked follows by itself: at once after a start, else later.
struct CAKeeper: Keeper {
  let condition: ConditionID = "kubernetes-ca"
  let duty = "follow the rotation of the Kubernetes CA"
  let spacing = Duration.seconds(5)
  let ownID: NodeID?
  let log: any ClusterLog
  /// Has the log record a rotation that only this node's files know of.
  let resume: @Sendable () async throws -> Void
  /// Brings this node to the stage in the log.
  let adopt: @Sendable () async throws -> Void
  var isResumed = false
  var adopted: CARotation?
  /// The stage in the log, and when this node follows it; nil until a leader has confirmed the log.
  var wanted: (rotation: CARotation?, due: Instant)?

  var signals: [VersionSignal] { [log.applied] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    if wanted == nil, await !log.confirm(within: .seconds(5)) {
      pass.again(after: spacing)
      return pass.skip()
    }
    var failure: (any Error)?
    do {
      if !isResumed { try await resume() }
      isResumed = true
    } catch { failure = error }

    let members = log.memberDirectory
    var (rotation, due) = wanted ?? (members.rotation, pass.clock.now)
    if members.rotation != rotation {
      // The command may have been interrupted. Even then, nodes take turns.
      let turn = members.controlPlane.firstIndex { $0.id == ownID } ?? 0
      rotation = members.rotation
      due = pass.clock.now + .seconds(900 + 120 * turn)
    }
    wanted = (rotation, due)
    if rotation != adopted, pass.clock.now >= due {
      try await adopt()
      adopted = rotation
    }
    if let failure { throw failure }
    if rotation != adopted { pass.again(after: due - pass.clock.now) }
  }
}

/// Follows rotations on a worker. Its supervisor then renews certificates that no trusted CA
/// signed.
struct WorkerCAKeeper: Keeper {
  let condition: ConditionID = "kubernetes-ca"
  let duty = "follow the rotation of the Kubernetes CA"
  let spacing = Duration.seconds(2)
  let notice: @Sendable () -> RotationNotice?
  let listChanges: VersionSignal
  /// Returns the certificates that a control-plane node trusts.
  let fetch: @Sendable () async throws -> String
  let directory: DataDirectory
  /// Called after the files have changed.
  let changed: @Sendable () async throws -> Void
  var adopted: RotationNotice?
  /// Whether `changed` still has to succeed.
  var isUnannounced = false

  var signals: [VersionSignal] { [listChanges] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let notice = notice(), notice != adopted else { return }
    try await adopt(notice, pass.logger)
    if isUnannounced { try await changed() }
    isUnannounced = false
    adopted = notice
  }

  private mutating func adopt(_ notice: RotationNotice, _ logger: Logger) async throws {
    let files = KubernetesFiles(directory)
    var text = try await LocalMachine.read(directory.kubernetes) { _ in
      try files.caPEM()?.certificate ?? ""
    }
    let known = KubernetesCA.certificates(inPEM: text)
    if let new = known[notice.certificate] {
      guard let retired = notice.retired, known[retired] != nil else { return }
      text = new
    } else {
      let theirs = try await fetch()
      guard let new = KubernetesCA.certificates(inPEM: theirs)[notice.certificate] else {
        throw Failure("the server that answers lacks the new certificate", .timedOut)
      }
      text = notice.retired == nil ? theirs : new
    }
    // A write that fails or is late may still have taken effect.
    isUnannounced = true
    try await LocalMachine.change(directory.kubernetes) { [text] _ in
      try files.store(certificate: text, key: nil)
    }
    logger.notice("the Kubernetes CA has changed")
  }
}
