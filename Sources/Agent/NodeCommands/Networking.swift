package import AgentAPI
import Components
import KubernetesClient
import Logging
package import Membership
import NIOCore
import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform
import PodNetwork

/// What the services of the add-ons ask of other nodes, from any role.
package struct Networking: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Waits for a change of the nodes' ranges; nil if none comes for a while.
  package func change(after table: RangeTable) async throws -> RangeTable? {
    guard case .worker(let worker) = mode else {
      return try await agent.controlPlane("list ranges").ranges(since: table.version)
    }
    // The node that it waits for may be the one that has died.
    return try await worker.listChanges.interrupting {
      try await worker.ask(API.ranges.query(table.query), timeout: .seconds(30))
    }
  }

  /// Has the log give this node a number, or record its address, unless `known` is right.
  package func claim(_ known: NodeRange?, in ranges: PodRanges) async throws {
    guard let id = file.nodeID, let node = agent.componentNode else { return }
    let tunnel = TunnelChoice(directory)
    let hasProbes = await agent.supervisor.value?.hasProbes == true
    if hasProbes { try await tunnel.followFirewall() }
    let alone = "\(node.address)/\(node.address.isIPv6 ? 128 : 32)"
    let address = hasProbes && tunnel.isTaken ? alone : ThisMachine.withPrefix(node.address)
    var wish = NodeRange(node: id, number: nil, address: address)
    guard wish.address != known?.address else { return }
    // A Node from before the network keeps its range.
    if known == nil { wish.number = await podRange(of: node.name).flatMap(ranges.number) }
    try await Configuring(agent).append(.rangeAssigned(wish), actor: settings.name)
  }

  /// A new cluster has no API server yet, and its network does not wait for one.
  private func podRange(of name: String) async -> AddressRange? {
    let answer = await TimeLimit.run(.seconds(2)) { () -> AddressRange? in
      do {
        return try await agent.kubernetesAsNode.podRange(of: name)
      } catch {
        logger.debug("it is not known whether the Node \(name) has a range: \(error)")
        return nil
      }
    }
    return answer ?? nil
  }

  /// Returns the name of a node if its probes should answer those of another; else nil.
  /// - Parameter caller: nil for this node.
  package func name(ofProbed id: NodeID, by caller: NodeID? = nil) async throws -> String? {
    if case .worker(let worker) = mode {
      let name = try await worker.ask(API.probePeer.query("node=\(id)"), timeout: .seconds(2))
      return name.isEmpty ? nil : name
    }
    let cluster = try await agent.controlPlane("ask for probes").cluster()
    guard let member = cluster.node(id), member.isActive, let caller = caller ?? file.nodeID else {
      return nil
    }
    if id == file.nodeID { return agent.probes.answers(caller) ? member.name : nil }
    do {
      let route = API.probesAnswer.query("node=\(caller)")
      return try await call(route, at: member, timeout: .milliseconds(1500)) ? member.name : nil
    } catch {
      logger.debug("\(member.name) is down, or has no probes: \(error)")
      return nil
    }
  }
}
