// What scripted scenarios do to a world, without randomness.

package import Membership
import Raft
import Replication

extension World {
  /// The leader of the newest term, if there is one.
  package var leader: SimulatedNode? {
    nodes.filter(\.isLeader).max {
      ($0.running?.raft.term ?? 0) < ($1.running?.raft.term ?? 0)
    }
  }

  /// Returns the node with that id; nil if no machine has it.
  package func node(_ id: NodeID) -> SimulatedNode? { indexes[id].map { nodes[$0] } }

  /// Creates a machine that is in no cluster yet.
  package func drawRecord(_ role: NodeRole) -> NodeRecord { workload.drawRecord(role) }

  /// Creates an invitation for any role, without issuing it.
  /// - Parameter uses: The number of nodes that it admits; 0 for any number.
  package func drawToken(uses: UInt32) -> TokenIssued {
    workload.drawToken(uses: uses, expires: nil)
  }

  /// Ends a node's process at once. Only synced data is left.
  package func kill(_ node: SimulatedNode) {
    do throws(Violation) { try crash(node) } catch { violation = error }
  }

  /// Ends a node's process, whose next start then finds that the machine has booted.
  package func cutPower(of node: SimulatedNode) {
    kill(node)
    node.storedContact?.hasRebooted = true
  }

  /// Stops a node in order and switches its machine off. A leader does not hand over.
  func shutDown(_ node: SimulatedNode) {
    guard let replica = node.running?.replica else { return }
    node.disk.syncCommitIndex()
    kill(node)
    node.storedContact = replica.contactAtStop
    node.storedContact?.hasRebooted = true
  }

  /// Loses a machine for good; the cluster may settle without it.
  package func lose(_ node: SimulatedNode) {
    workload.lostNodes.append(node.id)
    do throws(Violation) { try switchOff(node) } catch { violation = error }
  }

  /// Makes a leader hand over.
  package func handOver(_ node: SimulatedNode) { post(.handOver, to: node) }

  /// Starts a node again from its disk.
  package func restart(_ node: SimulatedNode) { schedule(.start(node.index), after: 0) }

  /// Cuts a node off from all others, in both directions, without telling anybody.
  package func isolate(_ node: SimulatedNode) {
    for other in nodes where other.index != node.index {
      network.cut(node.index, other.index)
      network.cut(other.index, node.index)
    }
  }

  /// Removes all cuts.
  package func restoreLinks() {
    for a in nodes.indices {
      for b in nodes.indices where a != b {
        while network.isCut(a, b) { network.restore(a, b) }
      }
    }
  }
}

/// A snapshot of a machine's disk.
package struct DiskCopy {
  var image: SimulatedDisk.Image
  fileprivate var boot: Int
  fileprivate var memory: [PeerRecord]
}

extension World {
  /// Returns a snapshot of a node's disk, as a crash would leave it now.
  package func copyDisk(of node: SimulatedNode) -> DiskCopy {
    DiskCopy(image: node.disk.synced, boot: node.diskBoot, memory: node.peerRecords)
  }

  /// Ends a node's process and restarts it from a snapshot.
  package func restoreDisk(of node: SimulatedNode, to copy: DiskCopy) {
    kill(node)
    putBack(copy, at: node)
    restart(node)
  }

  func putBack(_ copy: DiskCopy, at node: SimulatedNode) {
    // This data counted when it was acknowledged.
    node.diskBeforeLoss = node.disk.synced
    node.disk.install(copy.image)
    node.diskBoot = copy.boot
    node.peerRecords = copy.memory
  }

  /// Accepts that what only the missing nodes have is lost, as an operator would.
  package func acceptLoss(at node: SimulatedNode) { post(.acceptLoss, to: node) }
}
