import Basics
import FeatureKit
import Kubernetes
import Logging
import Membership
import NIOCore
import NodeKit
import Platform
import PodNetwork

/// What the keepers of the network ask of other nodes, from any role.
struct NetworkCalls: FeatureOperation {
  let agent: any NodeAccess
  let shared: NetworkExchange

  /// Waits for a change of the nodes' ranges; nil if none comes for a while.
  func change(after table: RangeTable) async throws -> RangeTable? {
    try await agent.longPoll(table.requestForChanges) {
      try await ranges(since: table.version)
    }
  }

  /// Does the same on this control-plane node. It also returns nil if the node stops.
  func ranges(since known: [UInt64]) async throws -> RangeTable? {
    let log = try agent.controlPlane("list ranges")
    let deadline = Deadline(after: agent.longestPoll)
    while true {
      let version = log.applied.version
      if let change = RangeTable(await log.cluster(), since: known) { return change }
      guard await log.applied.wait(above: version, timeout: deadline.remaining) > version else {
        return nil
      }
    }
  }

  /// Has the log give this node a number, or record its address, unless `known` is right.
  func claim(_ known: NodeRange?, in ranges: PodRanges, for components: any ComponentAccess)
    async throws
  {
    guard let id = file.nodeID else { return }
    let node = components.node
    try await TunnelChoice(directory).followFirewall()
    var desiredRange = NodeRange(node: id, number: nil, address: address(of: node))
    guard desiredRange.address != known?.address else { return }
    // Such a node has no connections that a switch would have to keep, so it sends nothing plain.
    let isFresh = known == nil || node.address.isPublic && known?.host?.isPublic == false
    if isFresh, await components.networkRequirements.encryption.applies(to: [node.address]) {
      desiredRange.encryption = NodeEncryption(.sealed, key: known?.key ?? "")
    }
    // A Node from before the network keeps its range.
    if known == nil {
      desiredRange.number = try await podRange(of: components).flatMap(ranges.number)
    }
    try await agent.append(.rangeAssigned(desiredRange), actor: settings.name)
  }

  /// Has the log record this node's key and stage.
  func record(_ encryption: NodeEncryption, of node: ComponentNode) async throws {
    guard let id = file.nodeID else { return }
    let range = NodeRange(node: id, number: nil, address: address(of: node), encryption: encryption)
    try await agent.append(.rangeAssigned(range), actor: settings.name)
  }

  private func address(of node: ComponentNode) -> String {
    let alone = "\(node.address)/\(node.address.isIPv6 ? 128 : 32)"
    return TunnelChoice(directory).isTaken ? alone : ThisMachine.withPrefix(node.address)
  }

  /// Sends datagrams to WireGuard's port of a machine that has an invitation.
  func tryPort(_ request: PortTrialRequest) async throws {
    let cluster = try await agent.controlPlane("admit nodes").cluster()
    let token = cluster.token(secret: Digest(secret: request.token))?.token
    guard token?.state(at: .now, recorded: cluster.lastTime) == .active else {
      throw APIError.forbidden
    }
    guard let host = AddressRange.host(in: request.host) else {
      throw Failure("the request names no address", .usage)
    }
    // The new machine will have no plain way to anybody.
    let members = cluster.setup.nodeRanges.values.compactMap { cluster.node($0.value.node) }
    let obstacles = await withTaskGroup(of: String?.self) { calls in
      for member in members {
        calls.addTask { await obstacle(toWireGuardOn: member) }
      }
      return await calls.reduce(into: [String?]()) { $0.append($1) }
    }
    if let obstacle = obstacles.compactMap(\.self).min() { throw Failure(obstacle, .refused) }
    try PortTrial.send(to: host)
  }

  /// Returns why a member cannot encrypt; nil if it can, or is down.
  private func obstacle(toWireGuardOn member: Member) async -> String? {
    do {
      let why = try await agent.call(API.encryptionObstacle, at: member, timeout: .seconds(5)) {
        try await WireGuardDevice.obstacle() ?? ""
      }
      return why.isEmpty ? nil : "on \(member.name), \(why)"
    } catch {
      logger.info("it is not known whether \(member.name) has WireGuard: \(error)")
      return nil
    }
  }

  private func podRange(of components: any ComponentAccess) async throws -> AddressRange? {
    let name = components.node.name
    do {
      return try await TimeLimit.require(.seconds(2), of: "the API server") {
        try await agent.kubernetesAsNode.podRange(of: name)
      }
    } catch  where components.prerequisites.hasNode != true {
      // A new cluster has no API server yet, and its network does not wait for one.
      logger.debug("it is not known whether the Node \(name) has a range: \(error)")
      return nil
    }
  }

  /// Returns the name of a node if its probes should answer those of this one; else nil.
  func nameIfExpected(_ node: ProbingNode) async -> String? {
    guard let own = file.nodeID else { return nil }
    do {
      let route = API.probePeer.with(node.parameter, node.id)
      let found = try await agent.askControlPlane(route, timeout: .seconds(2)) {
        try await name(ofProbed: node, by: own)
      }
      return found.isEmpty ? nil : found
    } catch {
      // `PodRangeKeeper` reports a control plane that does not answer.
      logger.debug("it is not known whether the node \(node.id) should answer probes: \(error)")
      return nil
    }
  }

  /// Does the same for any caller, on the control plane, with an empty name in place of nil.
  func name(ofProbed node: ProbingNode, by caller: NodeID) async throws -> String {
    let cluster = try await agent.controlPlane("ask for probes").cluster()
    guard let member = cluster.node(node.id), member.isActive else { return "" }
    do {
      let route = API.probesAnswer.with(node.parameter, caller)
      let answers = try await agent.call(route, at: member, timeout: .milliseconds(1500)) {
        shared.answers(ProbingNode(id: caller, isIPv6: node.isIPv6))
      }
      return answers ? member.name : ""
    } catch {
      logger.debug("\(member.name) is down, or has no probes: \(error)")
      return ""
    }
  }
}
