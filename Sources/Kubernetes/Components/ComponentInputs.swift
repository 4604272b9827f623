import Membership
import Platform

/// What a component is started with. A process with other inputs than the planned ones is outdated.
struct ComponentInputs: Equatable, Sendable {
  private static let detachedSuffix = ",detached"

  /// Stands for its program, flags and files. It is only ever compared.
  private let fingerprint: String
  /// Whether it reaches no API server.
  let isDetached: Bool

  /// - Parameter digest: that of its flags and files.
  init(release: KubernetesRelease, directory: String, digest: String, isDetached: Bool) {
    fingerprint = "\(release),\(percentEncoded(directory)),\(digest)"
    self.isDetached = isDetached
  }

  /// Reads the `word` of a process, which an agent of any release may have started.
  init(word: String) {
    isDetached = word.hasSuffix(Self.detachedSuffix)
    fingerprint = String(word.dropLast(isDetached ? Self.detachedSuffix.count : 0))
  }

  /// The form in a process's environment. Another form would restart every component at an upgrade.
  var word: String { fingerprint + (isDetached ? Self.detachedSuffix : "") }
}
