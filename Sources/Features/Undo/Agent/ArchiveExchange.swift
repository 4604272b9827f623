import NodeKit
import Platform
import Projections

/// Where the keeper of the archive of objects meets those who ask about it.
final class ArchiveExchange: Sendable {
  /// Nil while the node keeps none.
  let reader: Shared<ArchiveReader?> = .init(nil)
  /// Grows when somebody needs the archive to be current. `served` follows it.
  let requests: VersionSignal = .init()
  let served: VersionSignal = .init()
  /// How the last request ended.
  let report: Shared<ArchiveReport> = .init(ArchiveReport())
  /// The names of files in which a reader has met damage.
  let suspects: Shared<Set<String>> = .init([])
  /// The revisions that the last undo wrote on this node, with who asked for it.
  let undone: Shared<[UInt64: String]> = .init([:])

  /// Whether the next round is to fetch the past, since a peer is about to leave.
  let wantsBackfill: Shared<Bool> = .init(false)
}
