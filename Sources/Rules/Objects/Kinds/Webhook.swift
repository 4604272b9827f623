/// Lists webhooks that API servers call before they carry out a request.
package struct WebhookConfiguration<Kind: ManifestKind>: APIObject {
  package static var kind: ObjectKind { Kind.kind }

  package var metadata: ObjectMetadata = .init()
  package var webhooks: [Webhook] = []

  package init() {}
}

/// Admits, changes or refuses the requests that its rules choose.
package struct Webhook: OmittedIfEmpty, Sendable {
  /// The Service at which API servers call it.
  package struct Backend: OmittedIfEmpty, Hashable, Sendable {
    package var namespace: String = ""
    package var name: String = ""
    package var port: UInt16 = 443

    package init() {}
  }

  struct Client: OmittedIfEmpty, Sendable {
    var service: Backend?
  }

  struct Rule: OmittedIfEmpty, Sendable {
    /// A pod that cannot be bound to a node is of no more use than one that cannot be created.
    private static let namesOfPods: Set<String> = [
      "*", "*/*", "*/binding", "pods", "pods/*", "pods/binding",
    ]

    var operations: [String] = []
    var apiGroups: [String] = []
    var resources: [String] = []
    var scope = ""

    var choosesNewPods: Bool {
      operations.contains { ["*", "CREATE"].contains($0) }
        && apiGroups.contains { ["*", ""].contains($0) }
        && resources.contains(where: Self.namesOfPods.contains) && scope != "Cluster"
    }
  }

  package var name: String = ""
  var failurePolicy = ""
  var clientConfig = Client()
  var rules: [Rule] = []
  var namespaceSelector: LabelSelector?
  var objectSelector: LabelSelector?

  package init() {}

  /// Nil if API servers call it at a URL.
  package var backend: Backend? { clientConfig.service }

  /// Whether API servers refuse some requests while it does not answer.
  package var failsClosed: Bool { failurePolicy != "Ignore" && !rules.isEmpty }

  /// Returns whether it may be asked about a new pod like this one. Its `matchConditions` are not
  /// evaluated.
  /// - Parameter namespace: that of the pod; nil if it is not known.
  package func mayIntercept(successorOf pod: Pod, in namespace: Namespace?) -> Bool {
    guard rules.contains(where: \.choosesNewPods),
      objectSelector?.matches(pod.metadata.labels) != false
    else { return false }
    guard let namespace, let namespaceSelector else { return true }
    return namespaceSelector.matches(namespace.metadata.labels)
  }
}

extension Kinds {
  package enum MutatingWebhooks: ManifestKind {
    package static let kind: ObjectKind = .init(
      "MutatingWebhookConfiguration", resource: "mutatingwebhookconfigurations",
      apiVersion: "admissionregistration.k8s.io/v1")
  }

  package enum ValidatingWebhooks: ManifestKind {
    package static let kind: ObjectKind = .init(
      "ValidatingWebhookConfiguration", resource: "validatingwebhookconfigurations",
      apiVersion: "admissionregistration.k8s.io/v1")
  }
}
