import Basics
package import Platform

/// What a command would lose. It is refused unless a flag accepts that.
package struct Losses: Codable, Equatable, Sendable {
  /// The full names of the pods that no controller starts again.
  package var pods: [String] = []
  /// The full names of the pods whose successors would start without the data in a `hostPath`.
  package var hostPaths: [String]?
  /// The full names of the pods whose `emptyDir` is deleted. Only `maintenance enter` counts them.
  package var emptyDirs: [String] = []
  /// All else, like `the volumes on n3`.
  package var others: [String] = []

  package init() {}

  /// Whether nothing is lost.
  package var isEmpty: Bool { phrases.isEmpty }

  private var phrases: [String] {
    var phrases = others
    if !pods.isEmpty { phrases.append("\(shortList(pods)), which no controller starts again") }
    if let hostPaths, !hostPaths.isEmpty {
      phrases.append("the data in the hostPath of \(shortList(hostPaths)), unless nodes share it")
    }
    if !emptyDirs.isEmpty { phrases.append("the files in the emptyDir of \(shortList(emptyDirs))") }
    return phrases
  }

  /// Throws unless nothing is lost.
  /// - Parameter flags: those that accept the losses, like `--yes`.
  package func requireNone(orAdd flags: String) throws(Failure) {
    guard !isEmpty else { return }
    throw Failure(
      "nothing was changed, since this would lose "
        + "\(escapedForDisplay(phrases.joined(separator: "; "))). To accept that, add \(flags)",
      .dangerous)
  }
}
