// The routes of the archive of objects, and of undo.

import NIOHTTP1
package import NodeKit

extension API {
  /// Has the node archive all that has happened. The parameter `damaged` names a file to verify.
  package static let updateArchive = Get<ArchiveReport>(.POST, "/v1/objects/update", .controlPlane)
  /// The files that reach beyond the parameter `after`.
  package static let archiveFiles = Get<[Segment]>(
    .GET, "/v1/objects/files", .controlPlane, on: .cluster)
  package static let archiveBlocks = Route<BlockRequest, [UInt8]>(
    .POST, "/v1/objects/blocks", .controlPlane, on: .cluster)
  package static let testify = Route<[AuthorQuery], [AuthorEvidence]>(
    .POST, "/v1/objects/testimony", .controlPlane, on: .cluster)
  /// The node that has the directory of the parameter `volume`, if only in its trash; else empty.
  /// The parameter `node` says where the volume's object had it.
  package static let volumeTrace = Get<String>(.GET, "/v1/volumes/trace", .local)
  package static let undo = Route<UndoRequest, ProgressLine>(.POST, "/v1/objects/undo", .local)
  /// The body is a key of the datastore.
  package static let forget = Route<String, ProgressLine>(.POST, "/v1/objects/forget", .local)
}

extension Parameter where Value == String {
  package static let damagedFile = Self("damaged")
}
