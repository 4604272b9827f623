// Encodes what the log records about backups.

import Basics
import Membership
import SwiftProtobuf

extension WireBackupTaken {
  init(_ event: BackupTaken) {
    self.init()
    node = event.node.rawValue
    index = event.index
    hash = blob(event.hash.bytes)
    destination = event.destination
    size = event.size
  }
}

extension BackupTaken {
  init(_ wire: WireBackupTaken) throws(MalformedData) {
    self.init(
      node: try nodeID(wire.node, "BackupTaken.node"),
      index: try bounded(wire.index, "BackupTaken.index"),
      hash: try digest(wire.hash, "BackupTaken.hash"), destination: wire.destination,
      size: try bounded(wire.size, "BackupTaken.size"))
  }
}
