import Basics
package import Platform

/// What a command would lose. It is refused unless a flag accepts that.
package struct Losses: Codable, Equatable, Sendable {
  /// The full names of the pods that no controller starts again.
  package var pods: [String] = []
  /// The full names of the pods whose `emptyDir` is deleted.
  package var emptyDirs: [String] = []
  /// All else, like `the volumes on n3`.
  package var others: [String] = []

  package init() {}

  /// Throws unless nothing is lost.
  /// - Parameter flags: those that accept the losses, like `--yes`.
  package func requireNone(orAdd flags: String) throws(Failure) {
    var phrases = others
    if !pods.isEmpty { phrases.append("\(shortList(pods)), which no controller starts again") }
    if !emptyDirs.isEmpty { phrases.append("the files in the emptyDir of \(shortList(emptyDirs))") }
    guard !phrases.isEmpty else { return }
    throw Failure(
      "nothing was changed, since this would lose "
        + "\(escapedForDisplay(phrases.joined(separator: "; "))). To accept that, add \(flags)",
      .dangerous)
  }
}
