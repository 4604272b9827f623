// The further secrets of a cluster. They are derived from the key of the Kubernetes CA, so whatever
// carries that key carries them too: a join, a promotion, a backup.

import Crypto
import SwiftASN1

extension KubernetesAuthority {
  /// Returns the authority of the datastore's clients and servers. It is another one, because every
  /// kubelet has a certificate of the Kubernetes CA.
  package func datastoreAuthority() throws -> KubernetesAuthority { try derived("datastore") }

  /// Returns the authority with that name. Its key and subject are the same on every node.
  package func derived(_ name: String) throws -> KubernetesAuthority {
    try .create(derivedKey("\(name) authority"), commonName: "muster \(name) CA")
  }

  /// Returns the key pair for the tokens of service accounts, PEM.
  package func serviceAccountKey() throws -> (privateKey: String, publicKey: String) {
    let key = try derivedKey("service accounts")
    return (key.pemRepresentation + "\n", key.publicKey.pemRepresentation + "\n")
  }

  private func derivedKey(_ purpose: String) throws -> P256.Signing.PrivateKey {
    let blocks = try PEMDocument.parseMultiple(pemString: privateKeyPEM)
    let secret = SymmetricKey(data: blocks.flatMap(\.derBytes))
    // A derived key is invalid with a probability of 2^-32. Then the next one is used.
    for attempt in 0..<8 {
      let derived = HKDF<SHA256>.deriveKey(
        inputKeyMaterial: secret, info: Array("muster \(purpose) \(attempt)".utf8),
        outputByteCount: 32)
      let raw = derived.withUnsafeBytes { Array($0) }
      if let key = try? P256.Signing.PrivateKey(rawRepresentation: raw) { return key }
    }
    throw IdentityError.damaged(path: "ca.key", reason: "no key can be derived from it")
  }
}
