// In a round of backups, each node saves its volumes to the target, and then a control-plane node
// saves the cluster. So the cluster's backup has the claims of all saved volumes.

/// The beginning of a round.
package struct RoundStart: Hashable, Sendable {
  /// The index of the previous event about a round; 0 if there is none.
  package var after: UInt64
  /// When the last round began that was for all nodes. The next one is due from it.
  package var regular: Timestamp
  /// The nodes that try again; nil if the round is for all.
  package var retried: [String]?

  package init(after: UInt64, regular: Timestamp, retried: [String]? = nil) {
    self.after = after
    self.regular = regular
    self.retried = retried
  }
}

/// One backup at the target.
package struct SavedData: Hashable, Sendable {
  /// How it was taken.
  package enum Kind: String, Codable, CaseIterable, Sendable {
    /// No program wrote meanwhile.
    case consistent
    /// Programs wrote meanwhile, so the files of a database may not fit together.
    case live
    /// Like `live`, after the pod's dump command has run.
    case dumped
  }

  /// Stands for the cluster in place of a volume's name, and of a node's.
  package static let cluster: String = "cluster"

  /// The volume's name, or `cluster`.
  package var name: String
  /// It has the writes from before this time.
  package var time: Timestamp
  package var kind: Kind
  /// Why it is not consistent.
  package var reason: String

  package init(_ name: String, at time: Timestamp, _ kind: Kind = .consistent, reason: String = "")
  {
    self.name = name
    self.time = time
    self.kind = kind
    self.reason = reason
  }
}

/// What a round has done.
package struct RoundOutcome: Hashable, Sendable {
  /// The key in `problems` for the cluster's own backup. No node has that name.
  package static let ofCluster: String = ""

  /// The index of the round's beginning.
  package var after: UInt64
  package var time: Timestamp
  package var saved: [SavedData] = []
  /// Why something is not saved, by the names of the nodes.
  package var problems: [String: String] = [:]
  /// The volumes that have had a backup, and have been deleted since.
  package var gone: [String] = []

  package init(after: UInt64, time: Timestamp) {
    self.after = after
    self.time = time
  }
}

/// Where backups go: a bucket, a server with SFTP, or a folder that all nodes share.
package struct BackupTarget: Hashable, Sendable, CustomStringConvertible {
  package static let forms: String =
    "like s3:https://HOST/BUCKET, sftp:USER@HOST:/FOLDER or /FOLDER"

  /// As restic takes it, without a slash at the end.
  package let description: String

  /// Returns nil for another form, and for an address with a password.
  package init?(_ text: String) {
    description = text
    guard !text.hasSuffix("/"), !text.hasPrefix("sftp:-") else { return nil }
    if isFolder { return }
    if isBucket {
      let address = text.dropFirst(3).trimmingPrefix("https://").trimmingPrefix("http://")
      guard address.split(separator: "/").count >= 2, !address.contains("@") else { return nil }
    } else if text.hasPrefix("sftp://") {
      let parts = text.dropFirst(7).split(separator: "/")
      let user = parts.first?.split(separator: "@").dropLast().joined() ?? ""
      guard parts.count >= 2, !user.contains(":") else { return nil }
    } else {
      let parts = text.trimmingPrefix("sftp:").split(separator: ":", maxSplits: 1)
      guard text.hasPrefix("sftp:"), parts.count == 2, !parts[1].contains("@") else { return nil }
    }
  }

  /// Returns a target as the log spells it.
  package static func normalized(_ typed: String) -> String {
    var text = typed[...]
    while text.count > 1, text.hasSuffix("/") { text.removeLast() }
    return String(text)
  }

  package var isFolder: Bool { description.hasPrefix("/") }
  package var isBucket: Bool { description.hasPrefix("s3:") }

  /// Returns the restic repository of a volume, or that of the cluster.
  package func repository(of name: String) -> String {
    name == SavedData.cluster ? "\(self)/\(name)" : "\(self)/volumes/\(name)"
  }
}

extension KubernetesSetup {
  /// The index at which the backups got their target. Earlier ones are elsewhere.
  package var backupTargetIndex: UInt64 { settings[SettingKey.backupTarget]?.index ?? .max }

  /// Returns the newest backup that the target has of a volume, or of the cluster.
  package func newestBackup(of name: String) -> SavedData? {
    volumes.saved[name].flatMap { $0.index > backupTargetIndex ? $0.value : nil }
  }
}

extension SettingType<BackupTarget?> {
  static var backupTarget: Self {
    let summary = "a bucket, an SFTP server or a folder"
    let syntax = SettingSyntax(summary: summary, normalized: BackupTarget.normalized) {
      key, value in
      // The value is not quoted, since it may have a password.
      BackupTarget(value) == nil ? "\(key) is \(BackupTarget.forms), without a password" : nil
    }
    return Self(syntax: syntax) { $0.flatMap(BackupTarget.init) }
  }
}

extension SettingType<Int64> {
  /// In seconds.
  static var backupInterval: Self {
    let summary = "a duration of 1m to 30d"
    let syntax = SettingSyntax(summary: summary) { key, value in
      let isValid = TypedValue.seconds(value).map((60...30 * 86_400).contains) == true
      return isValid ? nil : "\(key) is \(summary), not \(quoted(value))"
    }
    return Self(syntax: syntax) { $0.flatMap(TypedValue.seconds) ?? 3600 }
  }
}
