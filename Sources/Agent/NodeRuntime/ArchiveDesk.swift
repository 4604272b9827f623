package import AgentAPI
package import ObjectArchive
package import Platform
package import Projections

/// Where the service that keeps the archive of objects meets those who ask about it.
package final class ArchiveDesk: Sendable {
  /// Nil while the node keeps none.
  package let reader: Shared<ArchiveReader?> = .init(nil)
  /// Grows when somebody needs the archive to be current. `served` follows it.
  package let requests: VersionSignal = .init()
  package let served: VersionSignal = .init()
  /// How the last request ended.
  package let report: Shared<ArchiveReport> = .init(ArchiveReport())
  /// Why the archive has failed for two rounds.
  package let alert: Shared<Alert?> = .init(nil)
  /// The names of files in which a reader has met damage.
  package let suspects: Shared<Set<String>> = .init([])
  /// The revisions that the last undo wrote on this node, with who asked for it.
  package let undone: Shared<[UInt64: String]> = .init([:])

  package init() {}
}
