import Basics
import Crypto
import FoundationEssentials
package import Membership
package import Platform

/// The one key that an operator keeps. Each volume has a password that follows from it, so a node
/// that saves its own volumes can read no others.
package struct BackupKey: Sendable {
  /// 64 hex digits.
  package let digits: String

  /// Returns nil unless the text is 64 hex digits, with any blanks.
  package init?(_ text: [UInt8]) {
    digits = String(decoding: text, as: UTF8.self).filter { !$0.isWhitespace }
    guard bytes(hex: digits)?.count == 32 else { return nil }
  }

  /// What the setting's file has.
  package var file: [UInt8] { Array((digits + "\n").utf8) }

  /// Returns the password of a repository. The manual shows how to get it without muster.
  func password(of name: String) -> String {
    name == SavedData.cluster ? digits : hex(SHA256.hash(data: Array((digits + name).utf8)))
  }

  /// Returns the access to some repositories.
  package func access(to target: BackupTarget, credentials: BucketCredentials?, for names: [String])
    -> TargetAccess
  {
    TargetAccess(
      target: target, credentials: credentials?.variables ?? [:],
      passwords: names.reduce(into: [:]) { $0[$1] = password(of: $1) })
  }
}

/// The access key for a bucket.
package struct BucketCredentials: Sendable {
  private static let required = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]
  private static let optional = ["AWS_SESSION_TOKEN", "AWS_DEFAULT_REGION", bucketLookup]
  /// With `dns`, the bucket's name goes into the host name, as some providers need it.
  static let bucketLookup = "S3_BUCKET_LOOKUP"

  /// How messages describe the file.
  package static let form: String =
    "a file with the lines " + required.map { "\($0)=..." }.joined(separator: " and ")

  let variables: [String: String]

  /// Reads the file that `file(salt:)` made.
  package init(stored bytes: [UInt8]) throws(Failure) {
    do { variables = try StoredVariables.read(bytes) } catch {
      throw Failure("backup.credentials\(error)", .damaged)
    }
  }

  /// Reads an operator's file. No message quotes it.
  package init(parsing bytes: [UInt8]) throws(Failure) {
    var variables: [String: String] = [:]
    let lines: [CredentialFile.Variable]
    do { lines = try CredentialFile.variables(in: bytes) } catch {
      throw Failure("line \(error.line ?? 1) of the credentials: \(error.reason)", .usage)
    }
    for line in lines {
      let name = ["REGION", "AWS_REGION"].contains(line.name) ? "AWS_DEFAULT_REGION" : line.name
      guard (Self.required + Self.optional).contains(name) else {
        let names = joinedList(Self.required + Self.optional, "or")
        throw Failure("line \(line.line) of the credentials does not set \(names)", .usage)
      }
      guard isPrintable(line.value), variables.updateValue(line.value, forKey: name) == nil else {
        throw Failure("line \(line.line) of the credentials has no value, or a second one", .usage)
      }
    }
    guard Self.required.allSatisfy(variables.keys.contains) else {
      throw Failure("the credentials are \(Self.form)", .usage)
    }
    self.variables = variables
  }

  /// Returns what the setting's file has. The log has its digest, which the salt keeps from telling
  /// anything.
  package func file(salt: [UInt8]) -> [UInt8] {
    StoredVariables.file(of: variables, comment: hex(salt))
  }
}
