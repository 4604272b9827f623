import Basics
import Membership
import Transport

/// Writes a node's heartbeats. It needs only the digest of a server's key, and stores nothing.
struct HeartbeatWriter {
  /// What a server has answered.
  private struct Reading {
    var secret: HeartbeatDatagram.Secret
    var run: UInt64
    var time: Instant
    /// When the answered heartbeat left, by this node's clock.
    var asked: Instant
  }

  private let plain: [UInt8]
  private let identity: NodeIdentity
  private var readings: [Digest: Reading] = [:]
  /// The last heartbeat to each server, until it is answered.
  private var open: [Digest: (nonce: UInt64, sent: Instant)] = [:]

  init(cluster: String, node: NodeID, identity: NodeIdentity) {
    plain = HeartbeatDatagram.plain(cluster: cluster, node: node.description)
    self.identity = identity
  }

  /// Returns the datagrams of one heartbeat to the server with that key.
  /// - Parameter nonce: a new random number.
  mutating func beat(to server: Digest, nonce: UInt64, at now: Instant) -> [[UInt8]] {
    open[server] = (nonce, now)
    var beat = HeartbeatDatagram(
      kind: .beat, author: identity.publicKeyDER, run: 0, time: .zero, nonce: nonce)
    // A server that has never answered may run 0.7.0.
    guard let reading = readings[server] else { return [beat.bytes(sealedWith: nil), plain] }
    beat.run = reading.run
    beat.time = reading.time + (now - reading.asked)
    return [beat.bytes(sealedWith: reading.secret)]
  }

  /// Takes in a datagram, if it is a server's answer to the last heartbeat.
  mutating func read(_ bytes: [UInt8]) {
    guard let answer = HeartbeatDatagram(bytes), answer.kind == .answer,
      let server = Digest(bytes: NodeIdentity.keyDigest(ofPublicKey: answer.author)),
      let last = open[server], last.nonce == answer.nonce,
      let secret = readings[server]?.secret
        ?? HeartbeatDatagram.Secret(identity, peer: answer.author),
      secret.proves(bytes)
    else { return }
    open[server] = nil
    readings[server] = Reading(secret: secret, run: answer.run, time: answer.time, asked: last.sent)
  }
}
