import Basics
import Membership

/// The webhooks of one configuration that fail closed, and that one Service serves, or none.
struct ClosedWebhooks {
  /// The configuration as kubectl takes it, like `validatingwebhookconfiguration/policy`.
  let configuration: String
  /// Its `resourceVersion`.
  let version: String
  let isMutating: Bool
  /// Nil if API servers call them at URLs.
  let backend: Webhook.Backend?
  let webhooks: [Webhook]

  /// Returns all that are known, in a stable order.
  static func all(_ pass: inout ControllerPass) -> [ClosedWebhooks] {
    all(of: Kinds.MutatingWebhooks.self, &pass) + all(of: Kinds.ValidatingWebhooks.self, &pass)
  }

  private static func all<Kind: ManifestKind>(of _: Kind.Type, _ pass: inout ControllerPass)
    -> [ClosedWebhooks]
  {
    var found: [ClosedWebhooks] = []
    for configuration in pass.listIfKnown(WebhookConfiguration<Kind>.all) ?? ObjectList() {
      let name = "\(Kind.kind.name.lowercased())/\(configuration.fullName)"
      let closed = configuration.webhooks.filter(\.failsClosed)
      var seen: Set<Webhook.Backend?> = []
      for backend in closed.map(\.backend) where seen.insert(backend).inserted {
        found.append(
          ClosedWebhooks(
            configuration: name, version: configuration.metadata.resourceVersion,
            isMutating: Kind.self == Kinds.MutatingWebhooks.self, backend: backend,
            webhooks: closed.filter { $0.backend == backend }))
      }
    }
    return found
  }

  /// Returns whether their Service is known to be missing, or to have no ready endpoint. Machines
  /// that are down do not count, since the webhook may keep Kubernetes from noting their loss.
  func hasNoPod(_ pass: inout ControllerPass) -> Bool {
    guard let backend,
      let services = pass.listIfKnown(Service.named(backend.name, in: backend.namespace))
    else { return false }
    guard !services.isEmpty else { return true }
    // A Service that is only another name has no endpoints.
    let hasAddress = services.compactMap(\.spec.clusterIP).contains { AddressPool.host($0) != nil }
    let query = ObjectQuery<EndpointSlice>(
      namespace: backend.namespace, labels: [EndpointSlice.serviceLabel: backend.name])
    guard hasAddress, let slices = pass.listIfKnown(query) else { return false }
    let down = pass.cluster.setup.failover.outages.keys.map(pass.cluster.name)
    return slices.flatMap(\.endpoints).allSatisfy { endpoint in
      endpoint.conditions["ready"] == false || down.contains { $0 == endpoint.nodeName }
    }
  }
}

extension ControllerPass {
  /// Leaves out the pods whose successors a webhook without any endpoint would refuse. If its own
  /// pod were deleted then, it would stay down even after that pod's machine has returned.
  mutating func replaceable(among pods: [Pod]) -> [Pod] {
    guard !pods.isEmpty else { return [] }
    let down = ClosedWebhooks.all(&self).filter { $0.hasNoPod(&self) }
    guard !down.isEmpty else { return pods }
    let namespaces = listIfKnown(Namespace.all)
    return pods.filter { pod in
      let namespace = namespaces?[pod.metadata.namespace]
      return !down.flatMap(\.webhooks).contains { $0.mayIntercept(successorOf: pod, in: namespace) }
    }
  }
}
