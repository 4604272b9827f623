// Whether the datastore can take writes with the nodes that answer. Its Raft group can lack a
// majority while the membership's has one.

package import Membership

/// A node's part in the datastore, as it tells one that prepares a recovery.
package struct DatastorePart: Codable, Equatable, Sendable {
  /// Whether it has ended or hangs, or is too slow to elect a leader.
  package var isBroken = false
  /// Whether it may have forgotten writes, and so counts for no majority.
  package var abstains = false
  package var hasLeader = false
  /// The last entry that it has applied.
  package var index: UInt64 = 0
  /// The ids of the datastore's voters as of that entry. During a change there are two groups.
  package var voterGroups: [[String]] = []

  /// Creates the part of a datastore that has ended, or does not answer.
  package static let broken = DatastorePart(isBroken: true)

  package init(isBroken: Bool) { self.isBroken = isBroken }
}

/// What the datastore lacks for a majority.
package enum DatastoreQuorum: Equatable, Sendable {
  /// Nothing, or too little is known.
  case held
  /// These nodes run, but their datastores are broken. The survivor's is not.
  case needs([String], survivor: String?)
  /// These nodes are gone, and the others cannot go on without them.
  case lost([String])

  /// - Parameter parts: The control-plane nodes that answered. One whose datastore has not started
  ///   has no part.
  package init(_ cluster: Cluster, parts: [(node: NodeID, part: DatastorePart?)]) {
    let known = parts.compactMap(\.part)
    let newest = known.filter { !$0.voterGroups.isEmpty }.max { $0.index < $1.index }
    let groups = newest?.voterGroups.map { $0.compactMap { NodeID($0) } } ?? [cluster.voters]
    let sound = parts.filter { $0.part?.isBroken != true }
    let counting = Set(sound.filter { $0.part?.abstains != true }.map(\.node))
    let broken = parts.filter { $0.part?.isBroken == true }.map { cluster.name(of: $0.node) }
    let missing = Set(groups.joined()).union(cluster.controlPlane.map(\.id))
      .subtracting(parts.map(\.node))
    if groups.allSatisfy({ FaultTolerance(voters: $0, healthy: counting).hasQuorum }) {
      self = .held
    } else if !broken.isEmpty {
      self = .needs(broken, survivor: sound.first.map { cluster.name(of: $0.node) })
    } else if missing.isEmpty || known.count < parts.count || known.contains(where: \.hasLeader) {
      // If all members answer, they elect the one with the newest objects unanimously.
      self = .held
    } else {
      self = .lost(missing.map { cluster.name(of: $0) }.sorted())
    }
  }

  /// The nodes that are gone, if only a recovery gives the datastore a leader again.
  var lostNodes: [String]? { if case .lost(let names) = self { names } else { nil } }
}
