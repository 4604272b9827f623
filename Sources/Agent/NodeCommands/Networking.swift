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
    var wish = NodeRange(node: id, number: nil, address: ThisMachine.withPrefix(node.address))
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

  func volume(on member: Member, _ request: VolumeRequest) async throws -> String {
    if member.id == file.nodeID { return try VolumeFolders(directory).perform(request, at: .now) }
    return try await call(API.volume(request), at: member, timeout: .seconds(5))
  }
}
