import FeatureKit
import Projections

/// Reports that the disk of this node's volumes is dead. The leader takes that for a death.
struct DiskKeeper: Keeper {
  /// A reading that hangs fails this condition, and is no death.
  let condition: ConditionID = "volume-disk"
  let duty = "look at the disk of the volumes"
  let directories: VolumeDirectories

  func pass(_ pass: inout KeeperPass) async throws {
    pass.again(after: .seconds(15))
    guard try await directories.isDiskDead() else { return }
    let node = pass.node
    pass.report(
      Alert(
        .deadDisk, of: node, text: "the disk of the volumes on \(node) gives only I/O errors",
        fix: "mend or replace that disk. To give up the volumes on it: muster fence \(node)"))
  }
}
