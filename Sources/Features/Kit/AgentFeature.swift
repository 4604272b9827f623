package import Logging
package import Membership
package import NodeKit
package import Rules

/// One feature of the agent, with its routes, keepers and commands. Each has a target of its own,
/// which knows the node only as a `NodeAccess`, and no other feature.
package protocol AgentFeature: Sendable {
  /// Returns the routes that it serves.
  func routes<Server: RouteServer>(on server: Server) -> [Server.Served]
  /// Returns new keepers for a lifetime that begins.
  func keepers(for lifetime: KeeperLifetime) -> [any Keeper]
  /// Returns what this control-plane node would lack if another one went away.
  func lacks(comparedWith member: Member, in cluster: Cluster) async throws -> [MissingArtifact]
  /// Runs an errand of its own controllers, and returns its `Answer`; nil for any other errand.
  func run(_ errand: any Errand, on log: any ClusterLog) async throws -> (any Sendable)?
}

extension AgentFeature {
  package func lacks(comparedWith member: Member, in cluster: Cluster) async throws
    -> [MissingArtifact]
  { [] }
  package func run(_ errand: any Errand, on log: any ClusterLog) async throws -> (any Sendable)? {
    nil
  }
}

/// Something that the cluster needs, and that this node does not have.
package struct MissingArtifact: Sendable {
  /// Like `the image shop:1`. It is the same on all nodes.
  package let title: String
  package let fetch: @Sendable () async throws -> Void

  package init(_ title: String, fetch: @escaping @Sendable () async throws -> Void) {
    self.title = title
    self.fetch = fetch
  }
}

/// For how long keepers run. A node has one of the first two, and one of the others.
package enum KeeperLifetime: Sendable {
  case controlPlane(any ControlPlaneAccess)
  case worker
  /// While muster runs Kubernetes on the node.
  case components(any ComponentAccess)
  case noComponents
}

/// A command or a question of a feature.
package protocol FeatureOperation: Sendable {
  /// The node that carries it out.
  var agent: any NodeAccess { get }
}

extension FeatureOperation {
  package var settings: AgentSettings { agent.settings }
  package var directory: DataDirectory { agent.directory }
  package var file: NodeFile { agent.file }
  package var logger: Logger { agent.logger }
}
