import Basics
import FeatureKit
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// The directories on the nodes that a restore passes over, although they may have later writes.
struct SurvivingDirectories {
  private let volumes: [PersistentVolume]
  private let inventories: [(key: String, value: VolumeInventory)]
  /// The members that did not say what they have.
  private let silent: [String]

  init(among volumes: [PersistentVolume], in cluster: Cluster, _ agent: any NodeAccess) async {
    let queries = VolumeQueries(agent)
    let members = queries.members(of: cluster)
    let answers = await queries.inventories(of: members, volume: nil)
    self.volumes = volumes
    inventories = answers.sorted { $0.key < $1.key }
    silent = members.map(\.name).filter { answers[$0] == nil }
  }

  /// Returns a line for each directory of a backup's claim.
  func remarks(beside backup: StoredBackup) -> [String] {
    let released = volumes.filter { $0.isReleased && $0.claim == backup.claim }.map(\.fullName)
    let names = Set(released + [backup.volume])
    let age = (Timestamp.now - backup.latestTime).wholeSeconds
    var lines: [String] = []
    for (node, inventory) in inventories {
      for name in names.intersection(inventory.names).sorted() {
        let advice = released.contains(name) ? ". \(Self.advice(toBind: name))" : ""
        lines.append(Self.warning(about: "\(inventory.folder)/\(name)", on: node) + advice)
      }
      // A directory that went to the trash before the backup has no later writes.
      for entry in inventory.trash
      where names.contains(VolumeInventory.volume(at: entry.path)) && entry.ageSeconds <= age + 1 {
        lines.append(Self.warning(about: entry.path, on: node))
      }
    }
    guard !silent.isEmpty else { return lines }
    return lines + ["note: it is not known whether \(shortList(silent)) has a directory of it"]
  }

  private static func warning(about path: String, on node: String) -> String {
    "warning: it passes over the directory \(path) on \(node), which may have later writes"
  }

  private static func advice(toBind volume: String) -> String {
    "To use that instead, create the PVC from its manifest after: muster kubectl patch "
      + #"pv/\#(volume) --patch '{"spec":{"claimRef":{"uid":null,"resourceVersion":null}}}'"#
  }
}
