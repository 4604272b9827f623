import Logging
import Membership
import NodeKit
import Platform
import Replication

/// Moves the only vote to a standby before the agent stops.
///
/// Once the change of voters has begun, the cluster needs the standby. An idle standby looks fit
/// although its disk hangs, and so does one that lost its power a moment ago. So each standby that
/// could get the vote first proves with a write that it works. Otherwise the vote stays, and the
/// cluster goes on when this node is back.
package struct ShutdownHandover: NodeOperation {
  private static let trialTimeout = Duration.seconds(7)

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Gives the vote away if that is safe, and logs why it stays otherwise.
  package func run(on node: ControlPlane) async {
    for standby in await candidates(of: node) {
      do {
        _ = try await call(API.diskTrial, at: standby, timeout: Self.trialTimeout)
      } catch {
        agent.logger.warning("the vote stays here, since \(standby.name) failed a trial: \(error)")
        return
      }
    }
    if await !node.giveUpOnlyVote() {
      agent.logger.warning("the vote did not move in time: the cluster needs this node again")
    }
  }

  /// Writes to this node's disks for a voter that is about to stop.
  package func tryDisks() async throws {
    guard await DiskTrial.passes(in: [directory.log, directory.datastore]) else {
      throw Failure("its disk takes no writes, or is far too slow")
    }
  }

  /// Returns the nodes that could get the vote; none unless this node is the only voter.
  private func candidates(of node: ControlPlane) async -> [Member] {
    await node.driver.withReplica { replica in
      guard replica.isOnlyVoter else { return [] }
      let cluster = replica.cluster
      let observation = replica.observation
      return cluster.controlPlane.filter {
        !cluster.voters.contains($0.id) && observation[$0.id].isReachable
      }
    }
  }
}
