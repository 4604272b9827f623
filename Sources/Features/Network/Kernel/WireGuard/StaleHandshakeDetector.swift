package import Basics

/// Finds the peers with which WireGuard has stopped shaking hands. It looks only for changes of the
/// handshakes' times, since the clock of the calendar may jump.
package struct StaleHandshakeDetector: Sendable {
  /// WireGuard shakes hands every two minutes, and gives up a session after three.
  private static let sessionLimit = Duration.seconds(200)
  /// It repeats its first attempt every five seconds.
  private static let firstLimit = Duration.seconds(20)

  private var seen: [String: (handshake: Int, since: Instant)] = [:]

  package init() {}

  /// Returns the keys of the silent peers.
  /// - Parameter handshakes: the time of each peer's last handshake; 0 if it had none.
  package mutating func silentPeers(in handshakes: [String: Int], at now: Instant) -> Set<String> {
    var silent: Set<String> = []
    seen = seen.filter { handshakes[$0.key] != nil }
    for (key, handshake) in handshakes {
      // A peer that was removed and added again has had no handshake since then, either.
      let known = seen[key].flatMap { [0, $0.handshake].contains(handshake) ? $0.since : nil }
      let since = known ?? now
      seen[key] = (handshake, since)
      if now - since >= (handshake == 0 ? Self.firstLimit : Self.sessionLimit) {
        silent.insert(key)
      }
    }
    return silent
  }
}
