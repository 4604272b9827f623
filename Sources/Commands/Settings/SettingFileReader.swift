import Basics
import FoundationEssentials
import Kubernetes
import Membership
import NodeKit
package import Platform
import Rules
import SwiftASN1
import VolumesFeature

/// Reads the file of any setting as it was written, or refuses it with the cause. No message quotes
/// the file, which may have a secret.
package enum SettingFileReader {
  private static let saltSize = 16

  /// Returns what the cluster keeps for an operator's file.
  /// - Parameter salt: random bytes. They keep the digest in the log from revealing a password.
  package static func read(_ bytes: [UInt8], for key: String, salt: [UInt8]) throws(Failure)
    -> [UInt8]
  {
    let rows = SettingTable.rows
    if key.hasPrefix(SettingKey.registryLogin) {
      let host = String(key.dropFirst(SettingKey.registryLogin.count))
      return RegistryFiles.file(
        ofLogin: try RegistryLogin.read(bytes, for: host), salt: salt)
    }
    if key.hasPrefix(SettingKey.registryCA) || key == rows.acmeCA.name {
      return try certificates(in: text(of: bytes))
    }
    if SettingKey.isReceiver(key) {
      return try receiver(value(in: bytes, like: "https://HOST/PATH"), for: key, salt: salt)
    }
    switch key {
    case SettingKey.backupKey: return try backupKey(in: bytes)
    case SettingKey.backupCredentials:
      return try BucketCredentials(parsing: bytes).file(salt: salt)
    case rows.acmeCredentials.name: return try variables(in: bytes, salt: salt)
    case SettingKey.previousSecretsKey:
      let keys = Array(try text(of: bytes).utf8)
      _ = try SettingFiles.secretsKeys(in: keys)
      return keys
    default: return Array(try text(of: bytes).utf8)
    }
  }

  /// Returns the stored file if only its salt would differ, and else a file with a new salt. So the
  /// same secret is the same value in the log.
  package static func salted(
    like stored: [UInt8]?, _ file: (_ salt: [UInt8]) throws(Failure) -> [UInt8]
  ) throws(Failure) -> [UInt8] {
    // A salt has the first or the second line to itself.
    for line in String(decoding: stored ?? [], as: UTF8.self).split(separator: "\n").prefix(2) {
      guard let salt = bytes(hex: String(line.trimmingPrefix("# "))), salt.count == saltSize
      else { continue }
      if case let same = try file(salt), same == stored { return same }
    }
    return try file(Random.bytes(saltSize))
  }

  /// Returns what the cluster keeps for the URL of a receiver.
  package static func receiver(_ text: String, for key: String, salt: [UInt8]) throws(Failure)
    -> [UInt8]
  {
    guard let url = ReceiverURL(text) else {
      throw Failure(
        "\(key) takes one URL that begins with https:// or http://, and nothing before it. Write a "
          + "blank as %20, and other special characters likewise", .usage)
    }
    return url.file(salt: salt)
  }

  /// Returns the only value in a file of credentials.
  package static func value(in bytes: [UInt8], like form: String) throws(Failure) -> String {
    do { return try CredentialFile.value(in: bytes, like: form) } catch {
      throw Failure("that file", error, .usage)
    }
  }

  static func text(of bytes: [UInt8]) throws(Failure) -> String {
    do { return try TextFile.decode(bytes) } catch { throw Failure("that file", error, .usage) }
  }

  /// Leaves out all else, such as a private key: every member gets the file.
  private static func certificates(in text: String) throws(Failure) -> [UInt8] {
    let blocks = text.split(
      separator: "-----BEGIN CERTIFICATE-----", omittingEmptySubsequences: false
    ).dropFirst()
    guard !blocks.isEmpty else {
      throw Failure("that file has no certificate in the PEM format", .usage)
    }
    var result = ""
    for (number, block) in zip(1..., blocks) {
      guard let end = block.firstRange(of: "-----END CERTIFICATE-----"),
        let data = Data(
          base64Encoded: String(block[..<end.lowerBound].filter { !$0.isWhitespace })),
        (try? DER.parse(Array(data)))?.identifier == .sequence
      else {
        throw Failure(
          "certificate \(number) in that file is cut off or damaged; copy it again", .usage)
      }
      result += PEMDocument(type: "CERTIFICATE", derBytes: Array(data)).pemString + "\n"
    }
    return Array(result.utf8)
  }

  /// The log has the digest of the key, from which a passphrase could be guessed.
  private static func backupKey(in bytes: [UInt8]) throws(Failure) -> [UInt8] {
    guard let key = BackupKey(try BackupSecret(bytes, origin: "that file").forWriting()) else {
      throw Failure(
        "backups to a target need a key of 64 random hex digits, and no passphrase. Create one "
          + "with openssl rand -hex 32 >FILE, and add: backup.key=FILE", .usage)
    }
    return key.file
  }

  private static func variables(in bytes: [UInt8], salt: [UInt8]) throws(Failure) -> [UInt8] {
    let lines: [CredentialFile.Variable]
    do { lines = try CredentialFile.variables(in: bytes) } catch {
      throw Failure("that file", error, .usage)
    }
    guard !lines.isEmpty else { throw Failure("that file has no line like NAME=value", .usage) }
    if let line = lines.first(where: { $0.name.hasSuffix("_FILE") }) {
      throw Failure(
        "line \(line.line) names a file, which other nodes lack. Give its content instead, on one "
          + "line: echo \"\(line.name.dropLast(5))='$(tr -d '\\n' <FILE)'\"", .usage)
    }
    return StoredVariables.file(
      of: lines.reduce(into: [:]) { $0[$1.name] = $1.value }, comment: hex(salt))
  }
}
