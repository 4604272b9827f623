// What the datastore's replica writes to the agent's log.

import Logging
import Raft
import Replication

extension DatastoreNode {
  func logLeader() {
    let message: Logger.Message =
      switch replica.leader {
      case options.node?: "this node leads the datastore"
      case let leader?: "\(name(of: leader)) leads the datastore"
      case nil: "the datastore has no leader"
      }
    host.logger.info(message, metadata: ["term": "\(replica.raft.term)"])
  }

  func logFindings(_ effects: DatastoreEffects) {
    if effects.hasForgotten {
      host.logger.warning(
        """
        this node lacks objects that it had acknowledged, as after restoring an old copy of its \
        disk: it has no vote in the datastore until it has fetched them again
        """)
    }
    for peer in effects.newDifferences {
      host.logger.error(
        """
        the objects of \(name(of: peer)) differ from those of this node, so the two do not work \
        together. A majority of the voters decides which are right. See: muster status
        """)
    }
  }

  func name(of peer: PeerID) -> String {
    host.members().first { $0.id == peer }?.name ?? "node \(peer)"
  }
}
