import Basics

/// Where backups go: a bucket, a server with SFTP, or a directory that all nodes share.
package struct BackupTarget: Hashable, Sendable, CustomStringConvertible {
  package static let forms: String =
    "like s3:https://HOST/BUCKET, sftp:USER@HOST:/DIRECTORY or /DIRECTORY"

  /// What the time between two backups may be.
  package static let intervals: ClosedRange<Duration> = .seconds(60) ... .seconds(30 * 86_400)

  /// As restic takes it, without a slash at the end.
  package let description: String

  /// Returns nil for another form, and for an address with a password.
  package init?(_ text: String) {
    description = text
    guard !text.hasSuffix("/"), !text.hasPrefix("sftp:-") else { return nil }
    if isDirectory { return }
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

  package var isDirectory: Bool { description.hasPrefix("/") }
  package var isBucket: Bool { description.hasPrefix("s3:") }

  /// Returns the restic repository of a volume, or that of the cluster.
  package func repository(of name: String) -> String {
    name == SavedData.cluster ? "\(self)/\(name)" : "\(self)/volumes/\(name)"
  }
}

extension SettingType<BackupTarget?> {
  static var backupTarget: Self {
    let summary = "a bucket, an SFTP server or a directory"
    let syntax = SettingSyntax(summary: summary, normalized: BackupTarget.normalized) {
      key, value in
      // The value is not quoted, since it may have a password.
      BackupTarget(value) == nil ? "\(key) is \(BackupTarget.forms), without a password" : nil
    }
    return Self(syntax: syntax) { $0.flatMap(BackupTarget.init) }
  }
}

extension SettingType<Duration> {
  static var backupInterval: Self {
    let summary = "a duration of 1m to 30d"
    let allowed = BackupTarget.intervals
    let syntax = SettingSyntax(summary: summary) { key, value in
      let isValid = TypedValue.duration(value).map(allowed.contains) == true
      return isValid ? nil : "\(key) is \(summary), not \(quoted(value))"
    }
    return Self(syntax: syntax) { $0.flatMap(TypedValue.duration) ?? .seconds(3600) }
  }
}
