/// The oldest release of muster that works in one cluster with this one. Links, joins and the calls
/// of workers are refused for earlier ones. The data of every release is still read.
package enum OldestPeer {
  package static let release: String = "0.7.0"
  /// The newest event schema that it reads. The greeting of a link names no release, only this.
  package static let format: Int = 6

  /// What to do about an earlier release.
  package static let advice: String =
    "install muster \(release) on all nodes, one at a time, and only then a later version"

  /// Returns why a node is refused, in a sentence without a full stop.
  package static func problem(with node: String) -> String {
    "\(node) runs a release of muster before \(release), which this version does not work with"
  }
}

extension NodeVersion {
  /// Whether it precedes `OldestPeer`.
  package var isOutdated: Bool { precedes(OldestPeer.release) }
}

extension NodeRecord {
  /// Whether the node last ran a muster that precedes `OldestPeer`.
  package var isOutdated: Bool { !hasNoNodeKey && reported.isOutdated }
}
