// Resource versions: one number for each state that clients were sent.
//
// A resource version is the index of the last event, as long as the nodes' readiness is what the
// log implies. But readiness also changes without an event, and clients ignore an update whose
// version they have already. From the first such change on, a server's versions are therefore the
// time of the last change in seconds since 1970, followed by the index in nine digits.

package import Basics
package import Membership
package import Projections

/// A resource version.
package struct KubernetesVersion: Comparable, Hashable, Sendable {
  /// The time of the last change of readiness without an event, in seconds since 1970; 0 if there
  /// was none.
  package var readinessTime: UInt64 = 0
  /// The index of the last event; less than `indexLimit`.
  package var index: UInt64

  private static let indexLimit: UInt64 = 1_000_000_000

  package init(readinessTime: UInt64 = 0, index: UInt64) {
    self.readinessTime = readinessTime
    self.index = index
  }

  package init(number: UInt64) {
    (readinessTime, index) = number.quotientAndRemainder(dividingBy: Self.indexLimit)
  }

  package var number: UInt64 { readinessTime * Self.indexLimit + index }

  package static func < (one: Self, other: Self) -> Bool {
    (one.readinessTime, one.index) < (other.readinessTime, other.index)
  }
}

/// The versions that a server has assigned.
package struct KubernetesVersions: Sendable {
  package typealias Statuses = [NodeID: NodeRow.Status]

  private struct VersionedStatuses: Sendable {
    var version: KubernetesVersion
    var statuses: Statuses
  }
  private var newest = VersionedStatuses(version: KubernetesVersion(index: 0), statuses: [:])
  /// The latest lists, the oldest first. Clients start a watch soon after the list that it
  /// continues.
  private var recentLists: [VersionedStatuses] = []
  private static let recentListLimit = 8

  package init() {}

  /// Assigns a version to a state that clients will be sent.
  /// - Parameters:
  ///   - statuses: the readiness of all nodes.
  ///   - isExpected: whether readiness is what the log implies, and therefore the same on every
  ///     server.
  ///   - index: the index of the last event.
  ///   - clientVersion: the version that the client has, perhaps from another server.
  ///   - time: the time of day.
  /// - Returns: a version that no other state has; nil if a newer state already has a version.
  package mutating func assignVersion(
    to statuses: Statuses, isExpected: Bool, at index: UInt64,
    after clientVersion: KubernetesVersion? = nil, now time: Timestamp
  ) -> KubernetesVersion? {
    let now = UInt64(clamping: time.seconds)
    guard index >= newest.version.index else { return nil }
    let previous = newest.version
    if index == newest.version.index, statuses != newest.statuses {
      newest.version.readinessTime = max(newest.version.readinessTime + 1, now)
    } else if newest.version.readinessTime == 0, !isExpected {
      newest.version.readinessTime = now
    }
    newest.version.index = index
    newest.statuses = statuses
    // A version without a time stands for the same state on every server.
    if let clientVersion, clientVersion.readinessTime > 0, clientVersion != previous,
      newest.version <= clientVersion
    {
      newest.version.readinessTime = max(clientVersion.readinessTime + 1, now)
    }
    return newest.version
  }

  /// Remembers a list that a client was sent.
  package mutating func remember(_ statuses: Statuses, at version: KubernetesVersion) {
    guard !recentLists.contains(where: { $0.version == version }) else { return }
    recentLists =
      recentLists.suffix(Self.recentListLimit - 1) + [
        VersionedStatuses(version: version, statuses: statuses)
      ]
  }

  /// Returns the readiness that clients with that version know; empty if the server does not know
  /// it.
  package func statuses(at version: KubernetesVersion) -> Statuses {
    if newest.version == version { return newest.statuses }
    return recentLists.last { $0.version == version }?.statuses ?? [:]
  }
}
