import FeatureKit
import Lifecycle
import Logging
import Membership
import NIOCore
import NodeKit
import Platform
import Transport

/// A command or a question that a running node carries out. It holds no state: it reads the node,
/// asks the cluster, and passes a `NodeChange` to `RunningNode.apply`.
protocol NodeOperation: Sendable {
  var agent: RunningNode { get }
}

extension NodeOperation {
  var settings: AgentSettings { agent.settings }
  var directory: DataDirectory { agent.directory }
  var file: NodeFile { agent.file }
  var identity: NodeIdentity { agent.identity }
  var mode: RunningNode.Mode { agent.mode }
  var changes: ChangeLock { agent.changes }
  var client: ClusterClient { agent.client }
  var httpGroup: any EventLoopGroup { agent.httpGroup }
  var logger: Logger { agent.logger }
  var isStopping: Bool { agent.isStopping }

  var access: AgentAccess { AgentAccess(agent) }

  /// Sends a request to another member.
  @discardableResult
  func call<Answer>(_ route: Route<some Any, Answer>, at member: Member, timeout: Duration)
    async throws -> Answer
  {
    try await access.call(route, at: NodeAddress(member), timeout: timeout)
  }
}
