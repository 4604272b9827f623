import Backup
import Basics
import Components
import FoundationEssentials
import Membership
import NodeOptions
import Notifications
import PlainText
package import Platform
import SwiftASN1
import Volumes
import YAML

/// Reads the file of any setting as it was meant, or refuses it with the cause. No message quotes
/// the file, which may have a secret.
package enum SettingFileReader {
  /// Returns what the cluster keeps for an operator's file.
  /// - Parameter salt: random bytes. They keep the digest in the log from revealing a password.
  package static func read(_ bytes: [UInt8], for key: String, salt: [UInt8]) throws(Failure)
    -> [UInt8]
  {
    let rows = SettingTable.rows
    if key.hasPrefix(SettingKey.registryLogin) {
      let host = String(key.dropFirst(SettingKey.registryLogin.count))
      return RegistryFiles.file(
        ofLogin: try RegistryLogin.read(text(of: bytes), for: host), salt: salt)
    }
    if key.hasPrefix(SettingKey.registryCA) || key == rows.acmeCA.name {
      return try certificates(in: text(of: bytes))
    }
    if SettingKey.isReceiver(key) {
      guard let url = ReceiverURL(file: try text(of: bytes)) else {
        throw Failure(
          "\(key) takes one URL that begins with https:// or http://. Write a blank as %20, and "
            + "other special characters likewise", .usage)
      }
      return url.file(salt: salt)
    }
    switch key {
    case SettingKey.backupKey: return try backupKey(in: bytes)
    case SettingKey.backupCredentials:
      return try BucketCredentials(parsing: text(of: bytes)).file(salt: salt)
    case rows.acmeCredentials.name: return try variables(in: text(of: bytes), salt: salt)
    case SettingKey.previousSecretsKey:
      let keys = Array(try text(of: bytes).utf8)
      _ = try SettingFiles.secretsKeys(in: keys)
      return keys
    default:
      // A component reads the rest itself, but few know a byte-order mark or UTF-16.
      let marks: [[UInt8]] = [[0xef, 0xbb, 0xbf], [0xff, 0xfe], [0xfe, 0xff]]
      return marks.contains { bytes.starts(with: $0) } ? Array(try text(of: bytes).utf8) : bytes
    }
  }

  /// Decodes a file in any usual encoding.
  package static func text(of bytes: [UInt8]) throws(Failure) -> String {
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
    guard let key = BackupKey(try BackupSecret(bytes, origin: "that file").text) else {
      throw Failure(
        "backups to a target need a key of 64 random hex digits, and no passphrase. Create one "
          + "with openssl rand -hex 32 >FILE, and add: backup.key=FILE", .usage)
    }
    return key.file
  }

  private static func variables(in text: String, salt: [UInt8]) throws(Failure) -> [UInt8] {
    let lines: [VariableFile.Variable]
    do { lines = try VariableFile.parse(text, pastedBefore: "lego") } catch {
      throw Failure("that file", error, .usage)
    }
    guard !lines.isEmpty else { throw Failure("that file has no line like NAME=value", .usage) }
    if let line = lines.first(where: { $0.name.hasSuffix("_FILE") }) {
      throw Failure(
        "line \(line.line) names a file, which other nodes lack. Give its content instead, on one "
          + "line: echo \"\(line.name.dropLast(5))='$(tr -d '\\n' <FILE)'\"", .usage)
    }
    return Array(
      VariableFile.text(of: lines.reduce(into: [:]) { $0[$1.name] = $1.value }, comment: hex(salt))
        .utf8)
  }
}
