// The single requests of commands. They need no controller, since a person waits for the outcome.

import Basics
package import Membership
import Rules

extension KubernetesClient {
  /// How many Secrets a page has, and how many are written at a time.
  private static let secretsPerPage = 48
  private static let secretsAtOnce = 4

  /// Returns whether the Service `kubernetes` and the Nodes have their addresses from these ranges.
  package func uses(_ ranges: ClusterRanges) async throws -> Bool {
    guard let pods = AddressRange.list(ranges.pods)?.first,
      let services = AddressRange.list(ranges.services)?.first,
      let service = try await get(Service.self, named: "kubernetes", in: "default")
    else { return false }
    if let address = service.spec.clusterIP, address != services[1].description { return false }
    // Some network plugins give out addresses of their own, and Nodes have none then.
    let given = try await list(Node.all).compactMap(\.podRange)
    return given.isEmpty || given.contains { $0.overlaps(pods) }
  }

  /// Returns the first range of pods that a Node has.
  package func podRange(of node: String) async throws -> AddressRange? {
    try await get(Node.self, named: node)?.podRange
  }

  /// Returns the address of the cluster's DNS Service; nil if there is none.
  package func dnsAddress() async throws -> String? {
    let query = ObjectQuery<Service>(namespace: "kube-system", labels: ["k8s-app": "kube-dns"])
    return try await list(query).compactMap(\.spec.clusterIP).first { $0 != "None" }
  }

  /// Has one page of Secrets written with the newest key. An API server stores an update without a
  /// change only if the Secret has another key.
  /// - Parameter start: what the last call returned; nil for the first.
  /// - Returns: nil after the last page.
  package func rewriteSecrets(page start: String?) async throws -> String? {
    let secrets: Page<Secret>
    do {
      secrets = try await page(
        of: Secret.all, from: start, size: Self.secretsPerPage, onlyMetadata: true)
    } catch let refusal as RefusedRequest where refusal.status == RefusedRequest.gone {
      // A page that was compacted away begins the list again.
      return ""
    }
    try await withThrowingTaskGroup(of: WriteOutcome.self) { calls in
      for (place, listed) in (secrets.objects + secrets.unreadable).enumerated() {
        if place >= Self.secretsAtOnce { _ = try await calls.next() }
        // Without a version, the update applies to whatever the Secret is by now.
        let secret = Secret(named: listed.metadata.name, in: listed.metadata.namespace)
        calls.addTask { try await perform(ObjectWrite(.update(from: secret), secret)) }
      }
      try await calls.waitForAll()
    }
    return secrets.next
  }

  /// Has the API servers write anew whom extensions should trust. They only ever add to that list.
  package func resetExtensionTrust() async throws {
    let trust = ConfigMap(named: "extension-apiserver-authentication", in: "kube-system")
    try await perform(ObjectWrite(.delete, trust))
  }
}

extension Node {
  fileprivate var podRange: AddressRange? { spec.podCIDR.flatMap { AddressRange($0) } }
}
