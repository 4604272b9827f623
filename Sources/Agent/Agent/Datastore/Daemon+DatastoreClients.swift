// Protects API servers from a change of their datastore. An API server keeps in memory what it has
// read, so it must not go on with the datastore of another cluster.
//
// Only clients without TLS can do that: they know no other node. The others use several nodes, and
// a node that leaves gets another authority, which refuses their certificates. An API server that
// muster runs needs no protection: muster stops it first.

import AgentAPI
import Membership
import NodeFiles

extension Daemon {
  /// Refuses a change of cluster while a client would find another datastore at its address.
  func requireNoDatastoreClients(to change: String) async throws {
    guard supervisor == nil, case .controlPlane(let node) = mode,
      await node.datastore.localConnections > 0
    else {
      return
    }
    throw APIError(
      "cannot \(change): an API server or another client on this machine uses the datastore here, "
        + "and would find other objects or none. Stop it first, or add --force",
      code: "datastore-in-use", .dangerous)
  }

  /// Returns whether clients on the machine of a control-plane node know no other datastore than
  /// the one there; false if the node does not answer soon.
  func hasDatastoreClients(_ member: Member, _ node: ControlPlane) async -> Bool {
    guard member.record.kubernetes == nil else { return false }
    if member.id == file.nodeID { return await node.datastore.localConnections > 0 }
    // Asking takes time, and a node that is about to change its role may not be there for long.
    guard node.datastore.isFounded, member.isActive, member.isControlPlane else { return false }
    return await datastoreAnswer(of: member.id, node)?.localConnections ?? 0 > 0
  }
}
