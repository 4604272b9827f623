import Crypto
import Platform
import SwiftASN1
import X509

extension NodeIdentity {
  /// Loads the identity in `directory`, or creates and stores one if there is none.
  ///
  /// - Parameter directory: holds node.key and node.crt; created with mode 0700 if missing.
  /// - Throws: `IdentityError`, also for a certificate without its key.
  package static func loadOrCreate(in directory: String) throws -> NodeIdentity {
    let keyPath = directory + "/node.key"
    let certificatePath = directory + "/node.crt"
    if FileStatus(certificatePath) != nil { return try load(from: directory) }
    let identity: NodeIdentity
    if FileStatus(keyPath) != nil {
      // The process stopped between writing the two files. Nobody has seen the certificate yet, so
      // it can be replaced.
      identity = try NodeIdentity(certifying: readKey(keyPath))
      try PrivateFile.write(identity.certificatePEM, to: certificatePath, mode: 0o600)
    } else {
      identity = try generate()
      try identity.store(in: directory)
    }
    return identity
  }

  /// Loads the identity in `directory`. Both files must exist and have the same key, and the key
  /// file must be private.
  ///
  /// - Throws: `IdentityError`.
  package static func load(from directory: String) throws -> NodeIdentity {
    let key = try readKey(directory + "/node.key")
    let path = directory + "/node.crt"
    let text = try PrivateFile.read(path, secret: false)
    guard let document = try? PEMDocument(pemString: text) else {
      throw IdentityError.damaged(path: path, reason: "it is not PEM")
    }
    let type = document.discriminator
    let der = document.derBytes
    guard type == "CERTIFICATE" else {
      throw IdentityError.damaged(path: path, reason: "it holds a \(type), not a CERTIFICATE")
    }
    guard let carried = try? publicKeyDER(ofCertificate: der) else {
      throw IdentityError.damaged(path: path, reason: "it is not a certificate")
    }
    guard carried == Array(key.publicKey.derRepresentation) else {
      throw IdentityError.damaged(path: path, reason: "it is of another key than node.key")
    }
    return NodeIdentity(key: key, certificateDER: der)
  }

  /// Writes node.key, then node.crt, each atomically.
  ///
  /// - Throws: `IdentityError`.
  package func store(in directory: String) throws {
    try PrivateFile.makeDirectory(directory)
    try PrivateFile.write(key.pemRepresentation + "\n", to: directory + "/node.key", mode: 0o600)
    try PrivateFile.write(certificatePEM, to: directory + "/node.crt", mode: 0o600)
  }

  /// The certificate as PEM text; it is not secret.
  package var certificatePEM: String {
    PEMDocument(type: "CERTIFICATE", derBytes: certificateDER).pemString + "\n"
  }

  private static func readKey(_ path: String) throws -> P256.Signing.PrivateKey {
    let text = try PrivateFile.read(path, secret: true)
    guard let key = try? P256.Signing.PrivateKey(pemRepresentation: text) else {
      throw IdentityError.damaged(path: path, reason: "it is not a P-256 private key")
    }
    return key
  }
}
