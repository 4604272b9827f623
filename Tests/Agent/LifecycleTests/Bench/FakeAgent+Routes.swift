// The network between fake nodes. As in the agent, the routes lead to the acts.

import Basics
import Membership
import NodeKit
import Platform

@testable import Lifecycle

extension FakeAgent: NodeCaller {
  func send(_ route: Route<some Any, some Any>, to node: NodeAddress, timeout: Duration)
    async throws -> [UInt8]
  {
    try await send(route, to: node.address, certificate: [], timeout: timeout)
  }

  func send(
    _ route: Route<some Any, some Any>, to address: Address, certificate: [UInt8], timeout: Duration
  ) async throws -> [UInt8] {
    let pairs = route.target.dropFirst(route.path.count + 1).split(separator: "&")
    let query = Query(pairs.map { $0.split(separator: "=") }.map { ("\($0[0])", "\($0[1])") })
    let body = try route.encodedBody()
    return try await calls.remote(
      "\(name) sends \(route.path) to \(address.host)", timeout: timeout
    ) {
      let server = try agents.machine(at: address)
      do { return try await server.serve(route.path, query, body, from: self) } catch {
        throw APIError(describing: error)
      }
    }
  }

  private func serve(_ path: String, _ query: Query, _ body: [UInt8], from client: FakeAgent)
    async throws -> [UInt8]
  {
    switch path {
    case API.admit.path:
      let request = try JSON.decode(JoinRequest.self, body)
      return try JSON.encode(await Admission(self).admit(request, key: client.state.value.key))
    case API.version.path:
      return try JSON.encode(["version": NodeVersion(field: roleAnswer().version).release])
    case API.reach.path:
      let targets = try JSON.decode(ReachRequest.self, body).targets
      return try JSON.encode(await Reachability(self).reach(targets))
    case API.takeOver.path:
      return try JSON.encode(
        await takeOver(from: query[.nodeID] ?? id, fetches: query.flag(.fetch)))
    case API.completePrograms.path: return try JSON.encode(await completePrograms())
    case API.checkRollout.path:
      let plan = try JSON.decode(RolloutPlan.self, body)
      return Array(try await checkOwnTurn(in: plan, withFiles: query.flag(.withFiles)).utf8)
    case API.membershipState.path: return try JSON.encode(log.membership(of: client))
    case API.role.path: return try JSON.encode(roleAnswer())
    case API.holdings.path: return try JSON.encode(await inventory())
    case API.inviteLostNode.path: return Array(agents.connectionString(at: self).utf8)
    case API.arbiter.path: try await RoleOperation(self).setArbiter(query.flag(.on))
    case API.withdraw.path: await setAPIServer(isWithdrawn: query.flag(.on))
    case API.promise.path: try await RecoverOperation(self).promise(query[.incarnation] ?? 0)
    case API.ready.path: break
    default: throw Failure("the bench has no route \(path)")
    }
    return []
  }
}
