package import Basics
package import Kubernetes
package import Logging
package import Membership
package import NIOCore
package import NodeKit
package import Platform
package import Rules

/// All that a feature may know of its node and its cluster, in any role.
package protocol NodeAccess: Sendable {
  /// The agent's options.
  var settings: AgentSettings { get }
  /// The node's id, cluster and role.
  var file: NodeFile { get }
  /// The digest of this node's key.
  var key: Digest? { get }
  /// Writes the agent's log lines.
  var logger: Logger { get }
  /// The time of all keepers.
  var clock: any ServiceClock { get }
  /// The work that the leader has given this node.
  var jobs: JobTable { get }

  /// Calls Kubernetes with all rights, which only a control-plane node can.
  var kubernetes: KubernetesClient { get }
  /// May read Nodes.
  var kubernetesAsNode: KubernetesClient { get }
  /// Has the rights of this node's kubelet.
  var kubernetesAsKubelet: KubernetesClient { get }
  /// Has the rights of kube-proxy.
  var kubernetesAsKubeProxy: KubernetesClient { get }

  /// Returns this control-plane node, or throws why `verb` is impossible here.
  func controlPlane(_ verb: String) throws -> any ControlPlaneAccess
  /// Nil unless this node runs as a worker.
  var worker: (any WorkerAccess)? { get }
  /// The control-plane nodes except this one, in a random order.
  var otherServers: [NodeAddress] { get }
  /// Sends requests to other nodes.
  var caller: any StreamingCaller { get }
  /// Returns whether this control-plane node misses the heartbeats of a member.
  func missesHeartbeats(of member: NodeID) -> Bool
  /// The names of the nodes that have told this server that they stop in order.
  var stoppedNodes: [String] { get }

  /// Appends an event. It outlasts a change of the leader.
  func append(_ event: SetupEvent, actor: String, reason: String) async throws
  /// Fetches this node's settings from a confirmed log, and passes them to its components.
  func refreshSettings() async throws -> NodeSettings
  /// Returns a file that a setting names, on a control-plane node.
  func settingFile(_ digest: Digest) async throws -> [UInt8]
  /// Has this node run Kubernetes from a directory. That ends the keepers of `.noComponents`.
  func beginKubernetes(from programDirectory: String)

  /// The index after which this control-plane node has had hooks; nil if it has none.
  var hooksStart: UInt64? { get }
  /// Runs the hook `incident`, and throws unless all its programs succeed.
  func runIncidentHook(_ message: OwnerMessage) async throws
}

/// A running worker, as features use it.
package protocol WorkerAccess: Sendable {
  /// Grows when the list of control-plane nodes changes.
  var listChanges: VersionSignal { get }
  /// Returns the first answer of any control-plane node.
  func ask<Answer>(_ route: Route<some Any, Answer>, timeout: Duration) async throws -> Answer
}

/// Also takes answers that do not fit into memory.
package protocol StreamingCaller: NodeCaller {
  /// Passes an answer on as it arrives.
  func stream(
    _ route: Route<some Any, [UInt8]>, from node: NodeAddress, silence: Duration,
    to consume: (ByteBuffer) async throws -> Void) async throws
}

extension ClusterClient: StreamingCaller {}
