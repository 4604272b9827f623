import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import Rules

/// Brings the NetworkPolicies from the control plane to the nodes, and explains them.
struct PolicyCalls: FeatureOperation {
  /// A worker asks another node if this one does not know the objects for so long.
  private static let ignoranceLimit = Duration.seconds(2)

  let agent: any NodeAccess
  let parts: PolicyParts

  // MARK: On any node

  /// Waits until this node's rules differ from a version; nil if they do not for a while.
  func update(after version: String) async throws -> PolicyUpdate? {
    // A server of release 0.7.0 needs the parameter `sets`.
    try await agent.longPoll(API.policyRules.with(.version, version).with(.sets)) {
      try await update(of: file.name, after: version)
    }
  }

  /// Writes the addresses of one of this node's pods into its status, as its kubelet will later.
  func publish(_ pod: NodePolicy.BoundPod) async throws {
    var old = Pod(named: pod.name, in: pod.namespace)
    old.status.addresses = ["unknown"]
    var new = old
    // A UID cannot be changed, so the request fails for a later pod of that name.
    new.metadata.uid = pod.uid
    new.status.addresses = pod.addresses.map { "\($0[0])" }
    try await agent.kubernetesAsKubelet.perform(ObjectWrite(.updateStatus(from: old), new))
  }

  // MARK: On the control plane

  /// Does the same for any node.
  func update(of name: String, after version: String) async throws -> PolicyUpdate? {
    let node = try agent.controlPlane("list NetworkPolicies")
    let unknown = Failure("it has not got the NetworkPolicies from an API server", .timedOut)
    guard let loop = node.observation?.controllers.loop(of: NetworkPolicyController.self)
    else { throw unknown }
    var controller: NetworkPolicyController? { loop.state.controller as? NetworkPolicyController }
    let deadline = Deadline(after: agent.longestPoll)
    parts.keepMembers(of: await node.cluster())
    var seen: Int?
    while try await loop.passes.wait(
      until: deadline, for: { controller?.generation != seen || controller?.policy == nil })
    {
      try await loop.passes.wait(until: Deadline(after: Self.ignoranceLimit)) {
        controller?.policy != nil
      }
      guard let current = controller, let policy = current.policy else { throw unknown }
      seen = current.generation
      // All waiting nodes come here at once, and the event loop has other requests to serve.
      let update = try await withTaskExecutorPreference(globalConcurrentExecutor) {
        try parts.part(of: name, in: policy)
      }
      guard update.version != version else { continue }
      // The objects of a node that is cut off may be older than those that the caller knows.
      guard await node.confirm(within: .seconds(1)) else {
        throw Failure("no majority confirms its NetworkPolicies", .timedOut)
      }
      return update
    }
    return nil
  }

  /// Returns what the policies say of one connection.
  func verdict(from source: String, to target: String) async throws -> PolicyVerdict {
    let cluster = try await agent.controlPlane("explain NetworkPolicies").cluster()
    guard cluster.setup.has(.network) else {
      throw Failure("muster's network is off; ask the tools of your network plugin", .refused)
    }
    guard cluster.setup.has(.networkPolicy) else {
      throw Failure(
        "no NetworkPolicy is enforced, so every pod may reach every other. To change that: "
          + "muster enable network-policy", .refused)
    }
    let client = agent.kubernetes
    let inputs = PolicyInputs(
      policies: try await client.objectList(NetworkPolicy.all),
      pods: try await client.list(Pod.all),
      namespaces: try await client.list(Namespace.all), in: cluster)
    do {
      return try PolicyVerdict(from: source, to: target, in: inputs)
    } catch {
      throw Failure(error.description, .usage)
    }
  }
}
