package import Basics

/// A large file that nodes get from one another. The log has only this description of it.
package struct Tarball: Hashable, Sendable, CustomStringConvertible {
  package static let sizeLimit: Int64 = 32 << 30

  package let digest: Digest
  package let size: Int64
  /// The processors that its content is for, as Go names them.
  package let architectures: [String]

  package init(digest: Digest, size: Int64, architectures: [String]) {
    self.digest = digest
    self.size = size
    self.architectures = architectures
  }

  /// Parses `DIGEST SIZE ARCHITECTURE...`.
  package init?(_ text: String) {
    let words = text.split(separator: " ").map(String.init)
    guard words.count > 2, let digest = Digest(words[0]), let size = Int64(words[1]),
      (1...Self.sizeLimit).contains(size), words.dropFirst(2).allSatisfy(Self.isArchitecture)
    else { return nil }
    self.init(digest: digest, size: size, architectures: Array(words.dropFirst(2)))
  }

  /// Returns nil for a setting that names no tarball.
  package init?(_ setting: Setting) {
    guard setting.key.hasPrefix(SettingKey.image) || setting.key == SettingKey.cniPlugins,
      let value = setting.value
    else { return nil }
    self.init(value)
  }

  /// Returns whether a text can be the name of a processor.
  package static func isArchitecture(_ text: String) -> Bool {
    (1...16).contains(text.utf8.count)
      && text.allSatisfy { $0.isASCII && ($0.isLowercase || $0.isNumber) }
  }

  /// Returns the tarballs among some settings, by their keys.
  package static func all(in settings: [String: String]) -> [String: Tarball] {
    settings.reduce(into: [:]) { $0[$1.key] = Tarball(Setting($1.key, $1.value)) }
  }

  package var description: String { "\(digest) \(size) \(architectures.joined(separator: " "))" }

  /// Returns a size like `12 MiB`, rounded up.
  package static func text(ofSize size: Int64) -> String { "\((size + (1 << 20) - 1) >> 20) MiB" }

  /// For people, with the beginning of the digest.
  package var summary: String {
    let processors = joinedList(architectures, "and")
    return "\(digest.description.prefix(12)) (\(Self.text(ofSize: size)) for \(processors))"
  }
}

extension RolloutPlan {
  /// The tarballs that nodes fetch for it.
  package var tarballs: Set<Tarball> { Set(changes.compactMap { Tarball($0) }) }
}
