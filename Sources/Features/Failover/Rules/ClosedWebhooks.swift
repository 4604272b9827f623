import Basics
import Membership

/// The webhooks of one configuration that fail closed, and that one Service serves.
struct ClosedWebhooks {
  /// The configuration as kubectl takes it, like `validatingwebhookconfiguration/policy`.
  let configuration: String
  let backend: Webhook.Backend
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
      var seen: Set<Webhook.Backend> = []
      for backend in closed.compactMap(\.backend) where seen.insert(backend).inserted {
        let served = closed.filter { $0.backend == backend }
        found.append(ClosedWebhooks(configuration: name, backend: backend, webhooks: served))
      }
    }
    return found
  }

  /// Returns the addresses of the Service's ready endpoints; nil if they are not known, or if the
  /// Service is only another name. Machines that are down do not count, since the webhook may keep
  /// Kubernetes from noting their loss.
  func endpoints(_ pass: inout ControllerPass) -> Set<String>? {
    guard let services = services(&pass) else { return nil }
    guard !services.isEmpty else { return [] }
    let query = ObjectQuery<EndpointSlice>(
      namespace: backend.namespace, labels: [EndpointSlice.serviceLabel: backend.name])
    guard address(&pass) != nil, let slices = pass.listIfKnown(query) else { return nil }
    let down = pass.cluster.setup.failover.outages.keys.map(pass.cluster.name)
    let ready = slices.flatMap(\.endpoints).filter { endpoint in
      endpoint.conditions["ready"] != false && !down.contains { $0 == endpoint.nodeName }
    }
    return Set(ready.flatMap(\.addresses))
  }

  /// Returns the address at which API servers call them; nil if there is none.
  func address(_ pass: inout ControllerPass) -> Host? {
    let addresses = services(&pass)?.compactMap(\.spec.clusterIP) ?? []
    return addresses.compactMap(AddressPool.host).first
  }

  private func services(_ pass: inout ControllerPass) -> ObjectList<Service>? {
    pass.listIfKnown(Service.named(backend.name, in: backend.namespace))
  }
}

extension ControllerPass {
  /// Leaves out the pods whose successors a webhook without any endpoint would refuse. If its own
  /// pod were deleted then, it would stay down even after that pod's machine has returned.
  mutating func replaceable(among pods: [Pod]) -> [Pod] {
    guard !pods.isEmpty else { return [] }
    let down = ClosedWebhooks.all(&self).filter { $0.endpoints(&self)?.isEmpty == true }
    guard !down.isEmpty else { return pods }
    let namespaces = listIfKnown(Namespace.all)
    return pods.filter { pod in
      let namespace = namespaces?[pod.metadata.namespace]
      return !down.flatMap(\.webhooks).contains { $0.mayIntercept(successorOf: pod, in: namespace) }
    }
  }
}
