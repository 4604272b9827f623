// JSON types that nodes exchange about their directories and the target of backups.

package import Membership
package import Projections

/// The leader's request about a volume. The answer is its directory; empty if there is none.
package struct VolumeRequest: Codable, Equatable, Sendable {
  /// `find` takes a directory out of the trash, and `look` leaves it there. `doubtCopy` has the
  /// next backup compare all of its local copy.
  package enum Action: String, Codable, Sendable { case make, find, look, trash, doubtCopy }

  package var action: Action
  package var name: String

  package init(_ action: Action, _ name: String) {
    self.action = action
    self.name = name
  }
}

/// Some bytes and inodes of a disk.
package struct DiskAmount: Codable, Sendable {
  package var bytes: Int64
  package var inodes: Int64

  package init(bytes: Int64 = 0, inodes: Int64 = 0) {
    self.bytes = bytes
    self.inodes = inodes
  }
}

/// All that restic needs to open some repositories of the target.
package struct TargetAccess: Codable, Sendable {
  package var target: String
  /// Variables for restic.
  package var credentials: [String: String]
  /// By the names of the volumes. A node gets only those that its job needs.
  package var passwords: [String: String]

  package init(target: BackupTarget, credentials: [String: String], passwords: [String: String]) {
    self.target = target.description
    self.credentials = credentials
    self.passwords = passwords
  }
}

/// What a node has of volumes.
package struct VolumeInventory: Codable, Sendable {
  /// In place of a volume, these ask for no size. The first counts what would give way as room.
  package static let onlyRoom: String = "none"
  package static let onlyNames: String = "names"

  /// The directory of its volumes.
  package var folder: String
  /// The bytes that it can take without an eviction of pods; nil if that is not known.
  package var room: Int64?
  /// The bytes that volumes take. Those that were not measured in time are missing.
  package var sizes: [String: Int64] = [:]
  /// The names of all its volumes.
  package var names: [String] = []
  /// The volumes whose directory is a symbolic link.
  package var links: [String] = []
  package var copies: [VolumeList.Copy] = []
  package var trash: [VolumeList.Trashed] = []
  /// Like `room` and `sizes`, in inodes.
  package var roomInInodes: Int64?
  package var inodes: [String: Int64]?
  /// What it can take before its trash gives way.
  package var roomBesideTrash: DiskAmount?

  package init(folder: String, room: Int64?) {
    self.folder = folder
    self.room = room
  }
}
