/// The full name of an image, as containerd has it: `docker.io/library/nginx:1.29`.
package struct ImageName: Hashable, Sendable, CustomStringConvertible {
  package let description: String

  /// Completes a name as Kubernetes does. Returns nil for a text that is no name.
  package init?(_ text: String) {
    guard (1...255).contains(text.utf8.count), text.first?.isPunctuation == false,
      text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-/:@".contains($0)) })
    else { return nil }
    var parts = text.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
    guard !parts.contains("") else { return nil }
    let hasHost = parts[0] == "localhost" || parts[0].contains { $0 == "." || $0 == ":" }
    if parts.count == 1 || !hasHost { parts.insert("docker.io", at: 0) }
    if parts[0] == "index.docker.io" { parts[0] = "docker.io" }
    if parts.count == 2, parts[0] == "docker.io" { parts.insert("library", at: 1) }
    let hasTag = parts[parts.count - 1].contains(":")
    description = parts.joined(separator: "/") + (hasTag ? "" : ":latest")
  }

  /// The key of its setting.
  package var key: String { SettingKey.image + description }

  /// Whether Kubernetes asks the registry for it, unless a pod says otherwise.
  package var isAlwaysPulled: Bool { description.hasSuffix(":latest") }
}
