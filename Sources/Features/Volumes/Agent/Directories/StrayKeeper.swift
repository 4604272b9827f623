import Basics
import FeatureKit
import Membership
import NodeKit
import Platform
import Projections

/// Names the second directories of volumes. A log that was restored or recovered may lack a move,
/// and then the newer data is on a node where no pod looks for it. So it is after a node's rename.
struct StrayKeeper: Keeper, FeatureOperation {
  let condition: ConditionID = "volume-strays"
  let duty = "look for second directories of volumes"
  let agent: any NodeAccess
  /// The members that have none. Only a move brings a directory to them, and the log knows that.
  var clean: Set<NodeID> = []

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let node = try agent.controlPlane("look for volumes")
    let cluster = await node.cluster()
    let queries = VolumeQueries(agent)
    pass.again(after: .seconds(cluster.incarnation > 1 ? 5 : 15))
    guard await node.isLeading(), let list = await queries.known,
      cluster.incarnation > 1 || list.volumes.contains(where: { $0.state == .lost })
    else { return }
    let members = queries.members(of: cluster).filter { !clean.contains($0.id) }
    let inventories = await queries.inventories(of: members, volume: VolumeInventory.onlyNames)
    for member in members {
      guard let inventory = inventories[member.name] else { continue }
      let strays = list.strays(in: inventory, on: member.name, cluster).filter { $0.claim != nil }
      if !strays.isEmpty {
        pass.report(alert(about: strays))
      } else if cluster.setup.volumes.transfers.isEmpty {
        // A restore that is under way would hide one.
        clean.insert(member.id)
      }
    }
  }

  private func alert(about strays: [VolumeList.Stray]) -> Alert {
    let node = strays[0].node
    let claims = Set(strays.compactMap(\.claim)).sorted()
    let paths = escapedForDisplay(strays.map { shellQuoted($0.path) }.joined(separator: " "))
    return Alert(
      condition, of: node,
      text:
        "\(node) has an unused directory of \(shortList(claims)), which may have its newest data",
      fix: "to use it: muster volume move --use-folder \(claims.joined(separator: " ")) \(node); "
        + "to give it up, on \(node): rm -r \(paths)")
  }
}

extension VolumeList {
  /// Returns the directories of a node that no volume has there, and that no transfer explains.
  func strays(in inventory: VolumeInventory, on node: String, _ cluster: Cluster) -> [Stray] {
    let state = cluster.setup.volumes
    let rows = Dictionary(volumes.map { ($0.volume, $0) }) { first, _ in first }
    return inventory.names.compactMap { name in
      let isRetiring =
        state.placements[name]?.value.formerNodes.contains(node) == true
        && rows[name]?.state == .ready
      guard rows[name]?.node != node, state.transfers[name] == nil, !isRetiring else { return nil }
      return Stray(node: node, path: "\(inventory.folder)/\(name)", claim: rows[name]?.claim)
    }
  }
}
