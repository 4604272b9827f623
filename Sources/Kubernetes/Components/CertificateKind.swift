package import Basics
package import Membership
import Platform
package import Transport

/// A certificate that a node has for its components.
package enum CertificateKind: String, CaseIterable, Sendable {
  case apiserver
  case kubeletClient = "apiserver-kubelet-client"
  case frontProxy = "front-proxy-client"
  case controllers = "controller-manager"
  case scheduler
  /// The kubelet as a server.
  case kubelet
  /// The node as a client: its kubelet, its kube-proxy, and kubectl on a worker.
  case node

  enum Issuer: String, Sendable {
    case kubernetes
    case frontProxy = "front-proxy"
    /// A worker chooses its name and address. With a server's certificate of the Kubernetes CA, it
    /// could pose as an API server.
    case kubelet

    func ca(_ root: KubernetesCA) throws -> KubernetesCA {
      self == .kubernetes ? root : try root.derived(rawValue)
    }
  }

  private static let day = Duration.seconds(86_400)
  static let apiserverNames = KubernetesCA.serverNames + ["127.0.0.1", "::1"]
  static func kubeletNames(_ name: String, _ addresses: [Host]) -> [String] {
    Set([name] + addresses.map(\.description)).sorted()
  }

  /// Returns the certificate with which a component calls the API servers.
  static func client(of component: Component) -> CertificateKind {
    component == .controllers ? .controllers : component == .scheduler ? .scheduler : .node
  }

  var issuer: Issuer {
    self == .frontProxy ? .frontProxy : self == .kubelet ? .kubelet : .kubernetes
  }

  func signer(_ root: KubernetesCA) throws -> KubernetesCA {
    try self == .apiserver ? root.serving : issuer.ca(root)
  }

  /// Returns the common name, which Kubernetes takes for the user.
  func user(_ node: NodeID) -> String {
    switch self {
    case .apiserver: "kube-apiserver"
    case .kubeletClient: KubernetesNames.apiserverUser
    case .frontProxy: "front-proxy-client"
    case .controllers: "system:kube-controller-manager"
    case .scheduler: "system:kube-scheduler"
    case .kubelet, .node: KubernetesNames.nodePrefix + node.description
    }
  }

  /// Returns a new certificate with its key, valid for a year.
  func issue(
    by root: KubernetesCA, for node: NodeID, names: [String], now: Timestamp
  ) throws -> String {
    try signer(root).certify(
      user(node), names: names, until: now + Self.day * 365)
  }

  /// Returns a new certificate with its key, for the name and address that the log has of a worker.
  /// - Parameter addresses: those of its kubelet's `--node-ip`.
  /// - Throws: `Failure` if it is one that only control-plane nodes may have.
  package func issue(
    by root: KubernetesCA, forWorker worker: NodeRecord, addresses: [Host] = [],
    now: Timestamp
  ) throws -> String {
    guard self == .kubelet || self == .node else {
      throw Failure("a worker gets no certificate \(rawValue)", .refused)
    }
    let names = Self.kubeletNames(worker.name, [worker.endpoints.cluster.host.resolved] + addresses)
    return try issue(by: root, for: worker.id, names: self == .node ? [] : names, now: now)
  }

  /// Returns from when on a certificate is replaced: 90 to 120 days before its end. The time
  /// depends on the node, because components restart then. Nil if a new one would not last longer.
  func renewal(end: Timestamp, caEnd: Timestamp, on node: NodeID) -> Timestamp? {
    guard issuer != .kubernetes || end < caEnd else { return nil }
    let spread = UInt64((Self.day * 30).wholeSeconds)
    return end - Self.day * 90 - .seconds(node.rawValue % spread)
  }
}
