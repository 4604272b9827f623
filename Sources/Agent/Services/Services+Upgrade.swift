import FeatureKit
import Kubernetes
import Lifecycle
import Membership
import NodeKit
import Platform

extension Services {
  /// Returns the keepers that complete an upgrade of muster.
  func upgradeKeepers(of node: ControlPlane) -> [any Keeper] {
    let store = ProgramStore(agent.directory)
    @Sendable func programs() throws -> ProgramSet {
      guard let set = try store.current else { throw Failure("this node has no binaries yet") }
      return set
    }
    @Sendable func begin(_ plan: RolloutPlan) async throws {
      try await RolloutOperation(agent.acting).beginAfterUpgrade(
        plan, actor: agent.settings.name, reason: "all nodes have muster \(Version.program)")
    }
    return [
      DefaultsKeeper(release: Version.program, log: node, isLeading: node.isLeading, begin: begin),
      PinKeeper(
        release: Version.program, log: node,
        isInCharge: { cluster in
          // An arbiter may lead, and has no programs.
          guard let leader = node.appliedState.leader.flatMap(cluster.node) else { return false }
          let server = ([leader] + cluster.controlPlane).first { $0.runs(.apiserver) }
          return server?.id == agent.file.nodeID && agent.settings.hasManagedPrograms
        },
        outdated: { try await store.outdated(in: try programs(), of: $0) },
        fetch: { try await store.fetch(try programs(), replacing: $0) }, begin: begin),
    ]
  }
}
