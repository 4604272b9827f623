// Finds members whose identity two agents use at once, for example after a disk was copied.
//
// A control-plane node greets its peers with a nonce drawn at each start. If an earlier nonce
// returns after a newer one, both agents are alive. A worker sends no greetings, but records its
// address in the log. If its old address still answers with its key, from another start, two agents
// run.

package import Basics
import Logging
package import Membership
import NodeKit
import Platform
package import Projections
import Synchronization

/// The members whose identity two agents use.
struct DuplicateAgents: Sendable {
  private struct Pair {
    var addresses: [String]
    /// When both agents were last known to be alive; nil after another start.
    var seen: Instant?
    var logged: Instant
  }
  /// The time without a sign of both agents after which a pair is dropped.
  static let expiry = Duration.seconds(60)
  /// The time between log lines about the same member.
  static let logInterval = Duration.seconds(600)
  private var pairs: [NodeID: Pair] = [:]
  /// Alerts from peers about this node, which cannot find its own duplicate.
  private var alertsFromPeers: (alerts: [Alert], at: Instant) = ([], .zero)
  /// When the last four links to peers closed.
  private var closings: [Instant] = []

  /// Records that both agents of a member are alive.
  /// - Returns: whether a log line is due.
  mutating func note(_ node: NodeID, at addresses: [Address?], now: Instant) -> Bool {
    let pair = pairs[node]
    let addressTexts = Set(addresses.compactMap { $0?.description }).sorted()
    let isDue = pair.map { now - $0.logged >= Self.logInterval } ?? true
    pairs[node] = Pair(
      addresses: addressTexts.isEmpty ? pair?.addresses ?? [] : addressTexts, seen: now,
      logged: isDue ? now : pair?.logged ?? now)
    return isDue
  }

  /// Forgets a member's pair after another start: the restart may have ended the duplicate.
  mutating func forget(_ node: NodeID) { pairs[node]?.seen = nil }

  func contains(_ node: NodeID, now: Instant) -> Bool {
    pairs[node]?.seen.map { now - $0 < Self.expiry } ?? false
  }

  mutating func noteAlerts(_ alerts: [Alert], now: Instant) { alertsFromPeers = (alerts, now) }

  mutating func noteClosing(now: Instant) { closings = closings.suffix(3) + [now] }

  /// Returns whether links close so often that another agent may use this node's identity.
  func hasFlappingLinks(now: Instant) -> Bool {
    closings.count == 4 && now - (closings.first ?? now) < Self.expiry / 2
  }

  /// Returns the current alerts.
  func alerts(now: Instant, name: (NodeID) -> String) -> [Alert] {
    pairs.keys.filter { contains($0, now: now) }.sorted().map { node in
      Self.alert(node, name(node), at: pairs[node]?.addresses ?? [])
    } + (now - alertsFromPeers.at < Self.expiry ? alertsFromPeers.alerts : [])
  }

  private static func alert(_ node: NodeID, _ name: String, at addresses: [String]) -> Alert {
    let location = addresses.isEmpty ? "" : ", at \(joinedList(addresses, "and"))"
    return Alert(
      ConditionID(kind: Alert.duplicateAgents), of: name, node: node.description,
      text: "two agents run as \(name) at once\(location), as after its disk was copied",
      // Until a reboot, the copy has the member's pods, and WireGuard's device with its key.
      fix: "on the machine that has the copy, stop the agent, move its data dir aside and reboot: "
        + "it is a new node then, which can join. After that, restart the agent of \(name)")
  }
}

extension AppliedState {
  /// The alerts about duplicate agents that this node knows of.
  var duplicateAlerts: [Alert] {
    let directory = directory
    return duplicates.withLock { duplicates in
      duplicates.alerts(now: MonotonicClock.now()) { directory.name(of: $0) }
    }
  }

  /// Records, and logs when due, that both agents of a member are alive.
  package func noteDuplicate(_ node: NodeID, at addresses: [Address?]) {
    guard duplicates.withLock({ $0.note(node, at: addresses, now: MonotonicClock.now()) }),
      let alert = duplicateAlerts.first(where: { $0.node == node.description })
    else { return }
    context.logger.warning("\(alert.text). To end it: \(alert.fix)")
  }

  /// Takes over a peer's alerts about this node.
  package func noteAlerts(_ alerts: [Alert]) {
    let own = alerts.filter { !$0.isAboutKubernetes }
    duplicates.withLock { $0.noteAlerts(own, now: MonotonicClock.now()) }
  }

  func noteClosing() {
    duplicates.withLock { $0.noteClosing(now: MonotonicClock.now()) }
    contactChanges.raise()
  }

  /// Whether links close so often that another agent may use this node's identity.
  package var hasFlappingLinks: Bool {
    duplicates.withLock { $0.hasFlappingLinks(now: MonotonicClock.now()) }
  }

  func isDuplicated(_ node: NodeID) -> Bool {
    duplicates.withLock { $0.contains(node, now: MonotonicClock.now()) }
  }
}
