// `tools/release/pin-digests` writes the two values in this file before a release is built. They
// stay empty in git.

extension Pin {
  /// The patch of Kubernetes that the digests are of; nil without digests.
  package static let kubernetesPatch: String? = nil

  /// The SHA-256 of each pinned file by its address, and of each pinned image by its name.
  package static let digests: [String: String] = sums.split(separator: "\n").reduce(into: [:]) {
    $0[String($1.dropFirst(65))] = String($1.prefix(64))
  }

  /// Lines of a digest, a blank and a name.
  private static let sums = """

    """
}
