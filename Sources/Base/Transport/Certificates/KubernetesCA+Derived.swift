// The further secrets of a cluster. They are derived from the key of the Kubernetes CA, so whatever
// carries that key carries them too: a join, a promotion, a backup.

import Crypto
import SwiftASN1
import X509

extension KubernetesCA {
  /// Returns the CA of the datastore's clients and servers. It is another one, because every
  /// kubelet has a certificate of the Kubernetes CA.
  package func datastoreCA() throws -> KubernetesCA { try derived("datastore") }

  /// Returns the CA with that name. Its key and subject are the same on every node. During a
  /// rotation it is in the same stage as this one.
  package func derived(_ name: String) throws -> KubernetesCA {
    guard privateKeyPEM.contains(Self.keySeparator) else {
      // The CA that a successor derives has another name as well.
      let suffix = certificate.subject.description.trimmingPrefix("CN=" + Self.generatedName)
      let isSuccessor = suffix.count == 9 && suffix.first == " "
      return try .create(
        derivedKey("\(name) authority"),
        commonName: "muster \(name) CA" + (isSuccessor ? suffix : ""))
    }
    let both = try parts.map { try $0.derived(name) }
    let ordered = trusted.last == certificate ? both.reversed() : both
    return try KubernetesCA(
      certificatePEM: ordered.map(\.certificatePEM).joined(),
      privateKeyPEM: both.map(\.privateKeyPEM).joined(separator: Self.keySeparator))
  }

  /// Returns the key that signs the tokens of service accounts, and those that verify them, PEM.
  package func serviceAccountKey() throws -> (privateKey: String, publicKey: String) {
    let keys = try parts.map { try $0.derivedKey("service accounts") }
    guard let signer = keys.first else {
      throw IdentityError.damaged(path: "ca.key", reason: "it is not a private key")
    }
    return (
      signer.pemRepresentation + "\n", keys.map { $0.publicKey.pemRepresentation + "\n" }.joined()
    )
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
