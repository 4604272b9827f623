// JSON types about the archive of objects.

package import Membership

/// How a node's archive is, after it was asked to be current.
package struct ArchiveReport: Codable, Equatable, Sendable {
  /// Why it may lack the newest changes, in sentences; nil if it has all.
  package var problem: String?
  /// The files that the agent knows of. A reader that misses one of them has found damage.
  package var segments: [Segment]?
  /// Whether the node keeps an archive at all.
  package var isKept: Bool = true
  /// Whether it has dropped files for lack of room, and not for their age.
  package var isFull: Bool = false
  /// The object or namespace that has last given way, unless all have since.
  package var trimmed: String?
  /// Whether the values that the log calls forgotten are gone.
  package var hasForgotten: Bool = false

  package init() {}
}

/// Asks for a part of a file.
package struct BlockRequest: Codable, Sendable {
  package var segment: Segment
  /// The last revision whose changes are not needed.
  package var after: UInt64 = 0
  /// How many blocks of a base are not needed.
  package var skipped: Int = 0

  package init(_ segment: Segment) { self.segment = segment }
}

/// Asks the cluster to bring objects back.
package struct UndoRequest: Codable, Sendable {
  package var undo: Undo
  package var reason: String

  package init(_ undo: Undo, reason: String) {
    self.undo = undo
    self.reason = reason
  }
}
