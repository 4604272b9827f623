// Access to the history page for browsers, which have no client key. The node's owner requests a
// link with a secret. The link works once, within five minutes, and starts a session that the
// browser keeps in a cookie. The agent stores only the SHA-256 of both secrets, in memory.
//
// Invariant: a session allows reading only, and only for the cluster that it was opened for.

import Basics
import Crypto

/// Unused links and open sessions.
struct PageAccess: Sendable {
  /// The lifetime of a link.
  static let linkLifetime = Duration.seconds(300)
  /// The lifetime of a session.
  static let sessionLifetime = Duration.seconds(12 * 3600)

  private struct Grant: Sendable {
    var secret: SHA256Digest
    var cluster: String
    var end: Instant

    /// Digests are compared in constant time.
    func matches(_ asked: SHA256Digest, _ cluster: String, _ now: Instant) -> Bool {
      secret == asked && self.cluster == cluster && now < end
    }
  }
  private var links: [Grant] = []
  private var sessions: [Grant] = []

  /// Adds a link. Only the newest sixteen remain valid.
  mutating func add(link secret: String, cluster: String, now: Instant) {
    links = links.filter { now < $0.end }.suffix(15)
    links.append(Grant(secret: Self.digest(secret), cluster: cluster, end: now + Self.linkLifetime))
  }

  /// Exchanges a link for a session. The link becomes invalid even if it has expired.
  /// - Returns: whether the session was opened.
  mutating func open(session: String, link secret: String, cluster: String, now: Instant) -> Bool {
    let digest = Self.digest(secret)
    guard let index = links.firstIndex(where: { $0.secret == digest }) else { return false }
    guard links.remove(at: index).matches(digest, cluster, now) else { return false }
    sessions = sessions.filter { now < $0.end }.suffix(63)
    sessions.append(
      Grant(secret: Self.digest(session), cluster: cluster, end: now + Self.sessionLifetime))
    return true
  }

  /// Returns whether the session is open.
  func admits(session: String, cluster: String, now: Instant) -> Bool {
    let digest = Self.digest(session)
    return sessions.contains { $0.matches(digest, cluster, now) }
  }

  private static func digest(_ secret: String) -> SHA256Digest {
    SHA256.hash(data: Array(secret.utf8))
  }
}
