package import Basics
import Crypto

extension Basics.Digest {
  /// Creates the digest that the log and node.json have in place of a secret.
  package init(secret: String) {
    guard let digest = Self(bytes: Array(SHA256.hash(data: Array(secret.utf8)))) else {
      preconditionFailure("a SHA-256 value has 32 bytes")
    }
    self = digest
  }
}
