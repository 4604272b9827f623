package import Basics
import Crypto
import FoundationEssentials
package import Membership
package import NodeKit
package import Platform

/// The files that settings name, each under its digest. A control-plane node keeps all that it ever
/// had, since exports and archived objects may need an earlier key.
package struct SettingFiles: Sendable {
  private let directory: DataDirectory
  private let root: String

  package init(_ directory: DataDirectory, as role: NodeRole) {
    self.directory = directory
    root =
      role == .worker ? ComponentFile.root(in: directory) + "/files" : directory.settingFiles
  }

  package static func digest(of bytes: [UInt8]) -> Basics.Digest {
    guard let digest = Basics.Digest(bytes: Array(SHA256.hash(data: bytes))) else {
      preconditionFailure("a SHA-256 value has 32 bytes")
    }
    return digest
  }

  /// Reads a file of the operator, which may be a link.
  /// - Throws: `Failure` if it is missing, too large or no file.
  package static func content(of path: String) throws(Failure) -> [UInt8] {
    let shown = escapedForDisplay(path)
    guard let status = FileStatus(path, followingLinks: true), status.kind == .file else {
      throw Failure("there is no file \(shown)", .usage)
    }
    guard status.size <= SettingKey.fileLimit else {
      throw Failure("\(shown) is larger than 1 MiB, the limit for the file of a setting", .usage)
    }
    guard let data = FileManager.default.contents(atPath: path) else {
      throw Failure("cannot read \(shown); run the command as root", .usage)
    }
    return Array(data)
  }

  package func path(_ digest: Basics.Digest) -> String { "\(root)/\(digest)" }

  /// Returns nil if the file is missing or damaged.
  package func read(_ digest: Basics.Digest) -> [UInt8]? {
    (try? directory.read(path(digest))).flatMap { Self.digest(of: $0) == digest ? $0 : nil }
  }

  /// Stores a file durably, and returns the value that stands for it.
  @discardableResult
  package func store(_ bytes: [UInt8]) throws(Failure) -> String {
    let digest = Self.digest(of: bytes)
    try directory.write(bytes, to: path(digest))
    return SettingKey.value(ofFile: digest)
  }

  /// Stores a new random key for Secrets, and returns the value that stands for it.
  package func storeNewSecretsKey() throws(Failure) -> String {
    try store(Array((Data(Random.bytes(32)).base64EncodedString() + "\n").utf8))
  }

  /// Returns the keys for Secrets in a file, one a line. Each is named after a file of its own.
  package static func secretsKeys(in bytes: [UInt8]) throws(Failure) -> [(
    name: String, secret: String
  )] {
    let lines = Set(String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isWhitespace))
    guard (1...8).contains(lines.count),
      lines.allSatisfy({ Data(base64Encoded: String($0))?.count == 32 })
    else {
      throw Failure("that file has no keys for Secrets: 1 to 8 lines of 32 bytes in Base64", .usage)
    }
    return lines.sorted().map {
      ("muster-" + digest(of: Array(($0 + "\n").utf8)).description.prefix(16), String($0))
    }
  }

  /// Returns the names of muster's keys with which values in these bytes are encrypted.
  package static func secretsKeyNames(in bytes: [UInt8]) -> Set<String> {
    let start = Array("k8s:enc:secretbox:v1:muster-".utf8)
    return Set(
      bytes.ranges(of: start).filter { $0.upperBound + 16 <= bytes.count }.map {
        String(decoding: bytes[($0.upperBound - 7)..<($0.upperBound + 16)], as: UTF8.self)
      })
  }

  /// Returns the API server's configuration for encrypted Secrets. Its first provider writes.
  func encryptionConfiguration(_ settings: [String: String]) throws(Failure) -> String {
    func provider(_ key: String) throws(Failure) -> [String] {
      guard let digest = SettingKey.fileDigest(in: settings[key]) else { return [] }
      guard let bytes = read(digest) else {
        throw Failure("\(path(digest)) is missing or damaged; restart the agent to fetch it again")
      }
      return try Self.secretsKeys(in: bytes).map(Self.provider)
    }
    let writer = try provider(SettingKey.secretsKey)
    let readers = try provider(SettingKey.nextSecretsKey) + provider(SettingKey.previousSecretsKey)
    // Objects from an import may be plain.
    let plain = ["identity: {}"]
    let providers =
      writer.isEmpty ? plain + readers : writer + readers.filter { !writer.contains($0) } + plain
    return Self.encryptionConfiguration(of: providers)
  }

  static func provider(_ name: String, _ secret: String) -> String {
    "secretbox: {keys: [{name: \(name), secret: \(quoted(secret))}]}"
  }

  static func encryptionConfiguration(of providers: [String]) -> String {
    """
    apiVersion: apiserver.config.k8s.io/v1
    kind: EncryptionConfiguration
    resources:
    - resources: [secrets]
      providers:
    \(providers.map { "  - \($0)\n" }.joined())
    """
  }
}

extension DataDirectory {
  /// Returns a component's flag in `args/`; nil if it has none, or the file is unreadable.
  package func ownFlag(_ name: String, of component: Component) -> String? {
    (try? ownFlags(of: component))?[name]
  }

  func ownFlags(of component: Component) throws(Failure) -> ComponentFlags {
    let file = "\(path)/args/\(component.rawValue)"
    return try ComponentFlags(parsing: read(file) ?? [], file: file)
  }

  /// The files that flags in `args/` name and that no backup has, each with its flag.
  package var filesOutsideBackups: [(setting: String, path: String)] {
    Component.allCases.flatMap { component in
      ((try? ownFlags(of: component))?.all ?? []).compactMap { flag in
        let key = "\(component.rawValue).\(flag.name)"
        guard SettingKey.namesFile(key), let file = flag.value, !file.isEmpty,
          !["args", "kubernetes", "components"].contains(where: { file.hasPrefix("\(path)/\($0)/") }
          )
        else { return nil }
        return (key, file)
      }
    }
  }
}
