import Basics
import FeatureKit
import Lifecycle
import Membership
import NodeKit
import Platform

/// The running node, as the acts of `Lifecycle` get it. The files beside this one add what each act
/// needs. They decide nothing.
struct ActingAgent: NodeOperation, ActingNode {
  let agent: RunningNode

  init(_ agent: RunningNode) { self.agent = agent }

  var key: Digest? { agent.context.key }
  var reportedDeparture: NodeFile.DepartureRecord? { agent.reportedDeparture.value }
  var clock: any ServiceClock { agent.board.clock }
  var intents: any IntentStore { directory }
  var caller: any NodeCaller { client }

  var phase: NodePhase {
    switch mode {
    case .starting: .starting
    case .controlPlane(let node): .controlPlane(ActingReplica(node, of: agent))
    case .worker(let worker): .worker(ActingWorker(worker: worker))
    case .departed(let departure): .departed(departure)
    }
  }

  func replica(to verb: String) throws -> any ReplicaAccess {
    ActingReplica(try agent.controlPlane(verb), of: agent)
  }

  func probe(_ key: Digest, at address: Address) async throws {
    try await client.probe(key, at: address)
  }

  func requireRoomToArchive() throws { try directory.requireRoomToArchive() }

  func apply(_ change: NodeChange, report: @escaping ProgressHandler) async throws -> String? {
    try await agent.apply(change, report: report)
  }
}
