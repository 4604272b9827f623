// Routes that change the roles of nodes.

import AgentAPI
import Hooks
import Hummingbird
import Membership
import NodeFiles
import NodeOptions
import Replication

extension Routes {
  func roles(_ router: AgentRouter) {
    route(router, .get, "/v1/role") { request, context in
      switch await clientIdentity(request, context) {
      case .local: break
      case .key(let key): try daemon.requirePeer(key)
      case .anonymous: throw Self.forbidden
      }
      return try AgentResponse.json(daemon.roleAnswer())
    }
    route(router, .post, "/v1/reach") { request, context in
      guard case .key(let key) = await clientIdentity(request, context) else {
        throw Self.forbidden
      }
      try daemon.requirePeer(key)
      let body = try await decode(ReachRequest.self, request, context)
      return try AgentResponse.json(await daemon.reach(body.targets))
    }
    route(router, .get, "/v1/membership") { request, context in
      guard case .key(let key) = await clientIdentity(request, context) else {
        throw Self.forbidden
      }
      return try AgentResponse.json(try await daemon.membership(of: key))
    }
    guard isLocal else { return }
    route(router, .post, "/v1/node/role") { request, context in
      guard case .local(let user) = await clientIdentity(request, context) else {
        throw Self.forbidden
      }
      let body = try await decode(LocalRoleChange.self, request, context)
      let actor = "\(user)@\(daemon.settings.name)"
      return progress { report in
        try await daemon.changeRole(body, actor: actor, report: report)
      }
    }
  }
}

extension Daemon {
  /// Checks that the key belongs to a control-plane node. A worker knows these from its list of
  /// servers.
  /// - Throws: `APIError` if it does not.
  func requirePeer(_ key: Digest) throws {
    if case .starting = mode {
      throw APIError("it is starting", code: "starting", .timedOut)
    }
    if case .worker(let worker) = mode {
      guard worker.endpoints.servers.contains(where: { $0.key == key.description }) else {
        throw Routes.forbidden
      }
    } else {
      guard try member(key).role == .controlPlane else { throw Routes.forbidden }
    }
  }

  func roleAnswer() throws -> RoleAnswer {
    let endpoints = settings.endpoints(for: .controlPlane)
    guard let datastore = endpoints.datastore, let apiserver = endpoints.apiserver else {
      preconditionFailure("a control-plane node has both")
    }
    return RoleAnswer(
      node: file.node, role: file.role.rawValue, pending: unreadiness, version: Version.program,
      eventFormat: Version.eventFormat, newestEventFormat: Version.newestEventFormat,
      datastoreAddress: datastore.description, apiserverAddress: apiserver.description)
  }

  /// Returns what a promoted node starts with, including the Kubernetes CA and its key. The log
  /// must have the caller as a control-plane node.
  func membership(of key: Digest) async throws -> JoinAnswer {
    let node = try controlPlane("look up members")
    _ = try member(key)
    let found = await node.driver.withReplica { replica in
      replica.cluster.activeNode(key: key)
    }
    guard let found, found.isControlPlane else {
      throw APIError(
        "this node's log does not have that node as a control-plane node", code: "worker",
        .timedOut)
    }
    var answer = try joinAnswer(node, record: found.record, index: found.roleIndex)
    let bundle = try bundle(for: .controlPlane, action: "take up the role")
    if !bundle.isEmpty { answer.bundle = bundle.encoded }
    return answer
  }
}
