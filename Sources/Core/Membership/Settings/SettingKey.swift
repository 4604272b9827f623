package import Basics

/// Questions about a setting by its key, which the `SettingTable` answers.
package enum SettingKey {
  // The keys for code that has settings as plain strings. A new row needs none.
  package static let podRange: String = SettingTable.rows.podRange.name
  package static let serviceRange: String = SettingTable.rows.serviceRange.name
  package static let domain: String = SettingTable.rows.domain.name
  package static let apiNames: String = SettingTable.rows.apiNames.name
  package static let hardening: String = SettingTable.rows.hardening.name
  package static let failover: String = SettingTable.rows.failover.name
  package static let probes: String = SettingTable.rows.probes.name
  package static let podMTU: String = SettingTable.rows.podMTU.name
  package static let apiAddress: String = SettingTable.rows.apiAddress.name
  package static let loadBalancer: String = SettingTable.rows.loadBalancer.name
  package static let pool: String = SettingTable.rows.pool.name
  package static let programs: String = SettingTable.rows.programs.name
  package static let pins: String = SettingTable.rows.pins.name
  package static let dnsZones: String = SettingTable.rows.dnsZones.name
  package static let secretsKey: String = SettingTable.rows.secretsKey.name
  package static let nextSecretsKey: String = SettingTable.rows.nextSecretsKey.name
  package static let previousSecretsKey: String = SettingTable.rows.previousSecretsKey.name
  package static let backupTarget: String = SettingTable.rows.backupTarget.name
  package static let backupCredentials: String = SettingTable.rows.backupCredentials.name
  package static let backupKey: String = SettingTable.rows.backupKey.name
  package static let release: String = SettingTable.release.name
  /// `registry.HOST` has the mirrors of that registry.
  package static let registry: String = "registry."
  /// `registry-ca.HOST` and `registry-login.HOST` name files for that registry or mirror.
  package static let registryCA: String = "registry-ca."
  package static let registryLogin: String = "registry-login."
  /// `image.NAME` has the archive of that image.
  package static let image: String = "image."
  package static let traefik: String = "traefik."
  package static let version: String = "version."
  package static let cniPlugins: String = SettingTable.rows.cniPlugins.name
  /// The operator's own configuration for encrypted Secrets.
  package static let ownEncryption: String = "kube-apiserver.encryption-provider-config"

  /// The largest file that a setting may name, in bytes.
  package static let fileLimit: Int = 1 << 20
  private static let valueLimit = 4096

  /// Returns the components that run with a setting. None runs with that of a later release.
  package static func components(of key: String) -> [Component] {
    SettingTable.definition(of: key)?.restarts ?? SettingTable.removed[key] ?? []
  }

  /// Returns whether a setting has the URL of a receiver outside the cluster.
  package static func isReceiver(_ key: String) -> Bool {
    key == SettingTable.rows.notifyURL.name || key == SettingTable.rows.pingURL.name
  }

  // MARK: Files

  /// Returns whether the value is a file that a component reads.
  package static func namesFile(_ key: String) -> Bool {
    SettingTable.definition(of: key)?.syntax.isFile == true
  }

  /// Returns the value that stands for a file.
  package static func value(ofFile digest: Digest) -> String { "sha256:\(digest)" }

  /// Returns the file that a value stands for; nil if it is none.
  package static func fileDigest(in value: String?) -> Digest? {
    value.flatMap { $0.hasPrefix("sha256:") ? Digest(String($0.dropFirst(7))) : nil }
  }

  // MARK: Rules

  static func noRange(_ text: String) -> String {
    "\(quoted(text)) is no CIDR like 10.96.0.0/16, or 10.96.0.0/16,fd00:10:96::/112"
  }

  /// Returns why no rollout can have a setting; nil if one can.
  package static func problem(_ setting: Setting) -> String? {
    let key = setting.key
    if key == release { return "the release changes by: muster upgrade VERSION-OR-DIRECTORY" }
    if PolicyRow(named: key) != nil {
      return "\(key) needs no rollout; set it with a command of its own"
    }
    if SettingTable.removed[key] != nil {
      return "\(key) is no setting any more, so leave it out. See the manual's Changelog.md"
    }
    guard let syntax = SettingTable.definition(of: key)?.syntax else {
      return "there is no setting \(quoted(key)); did you mean \(escapedForDisplay(similar(key)))?"
    }
    guard let value = setting.value else { return nil }
    guard value.utf8.count <= valueLimit, isPrintable(value) else {
      return "the value of \(quoted(key)) must be printable text of at most \(valueLimit) bytes"
    }
    if let why = syntax.problem(key, value) { return why }
    let lacksFile = syntax.isFile && fileDigest(in: value) == nil && value != "none"
    return lacksFile ? "\(key) names a file" : nil
  }

  /// Returns the key that was probably meant.
  private static func similar(_ key: String) -> String {
    let flags = key.split(separator: ".", maxSplits: 1).dropFirst().flatMap { name in
      Component.allCases.map { "\($0.rawValue).\(name)" }
    }
    return nearest(key, in: SettingTable.named.map(\.name) + flags)[0]
  }
}

extension Setting {
  /// Creates the change that turns a switch on or off.
  package init(_ key: String, isOn: Bool) { self.init(key, isOn ? "on" : "off") }

  /// Parses `KEY=VALUE`, and normalises the value; nil without an equals sign.
  package init?(typed text: String) {
    guard let sign = text.firstIndex(of: "=") else { return nil }
    self.init(TypedValue.trimmed(text[..<sign]), typed: String(text[sign...].dropFirst()))
  }

  /// Creates a setting with the log's spelling of a typed value, which may still be invalid.
  package init(_ key: String, typed value: String) {
    let text = TypedValue.trimmed(value)
    self.init(key, SettingTable.definition(of: key)?.syntax.normalized(text) ?? text)
  }
}
