import Basics
import Membership
package import NodeKit
package import Platform
import Synchronization

/// Lets one change of role or cluster run at a time, from its first check to its last step.
package final class ChangeLock: Sendable {
  package enum Kind: Equatable, Sendable {
    /// `digest` is that of the connection string; nil for a dry run.
    case join(digest: String?)
    case move(toCluster: String)
    case start, leave, departure, promotion, demotion, arbiter, recovery, following, rejoin,
      caRotation, programs

    var noun: String {
      switch self {
      case .join: "a join"
      case .move(let cluster): "the way to cluster \(cluster)"
      case .start: "the start"
      case .arbiter: "a change of role"
      case .programs: "the start of Kubernetes"
      case .following: "the change to a recovered cluster"
      case .caRotation: "a change of the Kubernetes CA"
      case .leave, .departure, .promotion, .demotion, .recovery, .rejoin: "a \(self)"
      }
    }

    /// The command that `--cancel` ends with it.
    package var intent: PendingIntent? {
      if case .join = self { .join } else { self == .leave ? .leave : nil }
    }
  }

  private let state = Mutex<(kind: Kind, isCancelled: Bool)?>(nil)
  private let changed: VersionSignal

  /// - Parameter changed: raised whenever a change begins, ends or is cancelled.
  package init(raising changed: VersionSignal) { self.changed = changed }

  package var current: Kind? { state.withLock { $0?.kind } }
  package var isCancelled: Bool { state.withLock { $0?.isCancelled == true } }

  /// The digest of the connection string of a join in progress.
  package var joinDigest: String? { if case .join(let digest) = current { digest } else { nil } }

  /// - Throws: `Failure` that names a change already in progress.
  package func begin(_ kind: Kind) throws {
    if let other = tryBegin(kind) { throw Self.refusal(other) }
  }

  /// Does the same, but waits while a change of the kind `awaited` is in progress.
  package func begin(_ kind: Kind, after awaited: Kind) async throws {
    try await changed.wait {
      guard let other = tryBegin(kind) else { return true }
      guard other == awaited else { throw Self.refusal(other) }
      return false
    }
  }

  private static func refusal(_ other: Kind) -> Failure {
    Failure("\(other.noun) is under way on this node; wait for it", .timedOut)
  }

  /// Returns the change that is in the way; nil if this one has begun.
  private func tryBegin(_ kind: Kind) -> Kind? {
    let other = state.withLock { state in
      defer { state = state ?? (kind, false) }
      return state?.kind
    }
    if other == nil { changed.raise() }
    return other
  }

  package func end() {
    state.withLock { $0 = nil }
    changed.raise()
  }

  /// Cancels that command if it is in progress, and waits until it has ended.
  package func cancel(_ command: PendingIntent) async throws {
    // One atomic step, so that it never cancels the next command.
    state.withLock { if $0?.kind.intent == command { $0?.isCancelled = true } }
    changed.raise()
    try await changed.wait { !isCancelled }
  }
}
