// A heartbeat and its answer have the same 148 bytes, so an answer amplifies nothing:
//
//   kind (1)  the author's public key (91)  run (8)  time (8)  nonce (8)  HMAC of all that (32)
//
// The log has only the digests of the nodes' keys, so each datagram brings the key itself.

import Basics
import Crypto
import Transport

/// A heartbeat, or a server's answer to one.
struct HeartbeatDatagram {
  enum Kind: UInt8 {
    case beat = 1
    case answer = 2
  }

  private static let keyEnd = 92
  private static let bodySize = 116
  private static let tagSize = 32

  var kind: Kind
  /// The author's public key, DER.
  var author: [UInt8]
  /// The random number that the server drew at its start.
  var run: UInt64
  /// By the server's monotonic clock.
  var time: Instant
  /// A random number of the heartbeat, which the answer repeats.
  var nonce: UInt64

  /// The secret that two nodes derive from their keys, by Diffie-Hellman.
  struct Secret {
    fileprivate let key: SymmetricKey

    /// Returns nil if `peer` is not a P-256 key.
    init?(_ own: NodeIdentity, peer: [UInt8]) {
      guard
        let own = try? P256.KeyAgreement.PrivateKey(derRepresentation: own.key.derRepresentation),
        let peer = try? P256.KeyAgreement.PublicKey(derRepresentation: peer),
        let shared = try? own.sharedSecretFromKeyAgreement(with: peer)
      else { return nil }
      key = shared.hkdfDerivedSymmetricKey(
        using: SHA256.self, salt: [UInt8](), sharedInfo: Array("muster heartbeat".utf8),
        outputByteCount: 32)
    }

    /// Returns whether a holder of this secret wrote the datagram.
    func proves(_ bytes: [UInt8]) -> Bool {
      HMAC<SHA256>.isValidAuthenticationCode(
        Array(bytes.dropFirst(bodySize)), authenticating: Array(bytes.prefix(bodySize)), using: key)
    }
  }

  /// Returns its bytes. Without a secret they prove nothing, and only ask for an answer.
  func bytes(sealedWith secret: Secret?) -> [UInt8] {
    var body = [kind.rawValue] + author
    for number in [run, time.nanoseconds, nonce] {
      for place in (0..<8).reversed() {
        body.append(UInt8(truncatingIfNeeded: number >> (8 * place)))
      }
    }
    guard let secret else { return body + [UInt8](repeating: 0, count: Self.tagSize) }
    return body + Array(HMAC<SHA256>.authenticationCode(for: body, using: secret.key))
  }

  /// Returns the heartbeat of release 0.7.0, which proves nothing.
  static func plain(cluster: String, node: String) -> [UInt8] { Array((cluster + node).utf8) }
}

extension HeartbeatDatagram {
  /// Reads a datagram, and does not check who wrote it.
  init?(_ bytes: [UInt8]) {
    guard bytes.count == Self.bodySize + Self.tagSize, let kind = Kind(rawValue: bytes[0]) else {
      return nil
    }
    func number(_ place: Int) -> UInt64 {
      bytes.dropFirst(Self.keyEnd + 8 * place).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
    self.init(
      kind: kind, author: Array(bytes[1..<Self.keyEnd]), run: number(0),
      time: Instant(nanoseconds: number(1)), nonce: number(2))
  }
}
