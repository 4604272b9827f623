import Basics
import Membership
import Transport

/// A server's decision of which heartbeats count. One counts if a member has sealed it for this run
/// of this server, and if its time is near the present and after that of the member's last one.
struct HeartbeatJudge {
  /// What the log says about the senders.
  struct Senders {
    /// Returns the active member with a key.
    var owner: (Digest) -> NodeID?
    /// Returns whether an active member last ran a release that seals no heartbeats.
    var isPlain: (NodeID) -> Bool
  }

  struct Verdict {
    /// The node that the datagram shows to be alive.
    var alive: NodeID?
    /// For the sender, if it does not know this run or its clock.
    var answer: [UInt8]?
  }

  /// The first release that seals its heartbeats.
  static let firstRelease = "0.8.0"
  /// A heartbeat whose time is off by this much does not count.
  static let tolerance = Duration.seconds(2)
  /// One that is off by this much is answered, so that a clock which drifts loses no heartbeat.
  private static let correction = Duration.milliseconds(500)

  private let cluster: String
  private let identity: NodeIdentity
  private let firstRun: UInt64
  /// The runs of the nodes that had to begin anew.
  private var runs: [NodeID: UInt64] = [:]
  private var secrets: [Digest: HeartbeatDatagram.Secret] = [:]
  /// The time in each node's last sealed heartbeat that counted.
  private var latest: [NodeID: Instant] = [:]

  /// - Parameter run: a random number, new at each start.
  init(cluster: String, identity: NodeIdentity, run: UInt64) {
    self.cluster = cluster
    self.identity = identity
    firstRun = run
  }

  mutating func judge(_ bytes: [UInt8], from senders: Senders, at now: Instant) -> Verdict {
    guard let beat = HeartbeatDatagram(bytes) else {
      return Verdict(alive: plainSender(of: bytes, among: senders))
    }
    guard beat.kind == .beat,
      let key = Digest(bytes: NodeIdentity.keyDigest(ofPublicKey: beat.author)),
      let node = senders.owner(key),
      let secret = secrets[key] ?? HeartbeatDatagram.Secret(identity, peer: beat.author)
    else { return Verdict() }
    secrets[key] = secret

    var verdict = Verdict()
    let error = max(now.elapsed(since: beat.time), beat.time.elapsed(since: now))
    if beat.run == runs[node] ?? firstRun, beat.time > latest[node] ?? .zero, secret.proves(bytes) {
      if error < Self.tolerance {
        latest[node] = beat.time
        verdict.alive = node
      } else if beat.time > now {
        // A copy of it must not count when its time comes.
        runs[node] = beat.run &+ 1
      }
    }
    let run = runs[node] ?? firstRun
    if beat.run != run || error >= Self.correction {
      let answer = HeartbeatDatagram(
        kind: .answer, author: identity.publicKeyDER, run: run, time: now, nonce: beat.nonce)
      verdict.answer = answer.bytes(sealedWith: secret)
    }
    return verdict
  }

  private func plainSender(of bytes: [UInt8], among senders: Senders) -> NodeID? {
    guard bytes.starts(with: cluster.utf8),
      let node = NodeID(String(decoding: bytes.dropFirst(cluster.utf8.count), as: UTF8.self))
    else { return nil }
    // A sealed heartbeat may tell of an upgrade before the log does.
    return senders.isPlain(node) && latest[node] == nil ? node : nil
  }
}
