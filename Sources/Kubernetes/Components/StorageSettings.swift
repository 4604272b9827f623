import Basics
import Membership
package import NodeKit
import Platform

/// What another API server needs to read the objects that this node's has stored, now or earlier.
package struct StorageSettings: Sendable {
  /// The flags that decide which kinds exist, and how they are stored.
  private static let names = [
    "feature-gates", "runtime-config", "emulated-version", "encryption-provider-config",
    "service-cluster-ip-range",
  ]

  package let arguments: [String]
  /// By their names: all of muster's keys for Secrets that the node has ever had.
  private var keys: [String: String] = [:]
  /// The provider and the key with which Secrets are written; nil unless that is muster's.
  package private(set) var currentEncryption: String?

  package init(_ directory: DataDirectory) throws {
    let settings = try ComponentRecords.load(directory).settings(of: .apiserver)
    let files = SettingFiles(directory.canonical, as: .controlPlane)
    let first: ComponentFlags = ["service-cluster-ip-range": settings[SettingKey.serviceRange]]
    var flags = first.overridden(by: ComponentFlags(of: .apiserver, in: settings, path: files.path))
      .overridden(by: try directory.ownFlags(of: .apiserver))
    for flag in flags.all where !Self.names.contains(flag.name) { flags.remove(flag.name) }
    arguments = flags.arguments
    for digest in try PathReader.names(in: directory.settingFiles).compactMap(Digest.init) {
      // Most files of settings are no keys.
      let found = files.read(digest).flatMap { try? SettingFiles.secretsKeys(in: $0) } ?? []
      for key in found { keys[key.name] = key.secret }
      if digest == SettingKey.fileDigest(in: settings[SettingKey.secretsKey]) {
        currentEncryption = found.first.map { Self.provider + $0.name }
      }
    }
  }

  private static let provider = "secretbox:v1:"

  private var hasOwnEncryption: Bool {
    arguments.contains { $0.hasPrefix("--encryption-provider-config=") }
  }

  /// Returns false if values with that provider and key certainly cannot be read.
  package func mayRead(_ encryption: String) -> Bool {
    hasOwnEncryption || keys[String(encryption.trimmingPrefix(Self.provider))] != nil
  }

  /// A configuration with all keys; nil if `arguments` name one.
  package var encryptionConfiguration: String? {
    guard !hasOwnEncryption else { return nil }
    return SettingFiles.encryptionConfiguration(
      of: ["identity: {}"] + keys.sorted { $0.key < $1.key }.map(SettingFiles.provider))
  }
}
