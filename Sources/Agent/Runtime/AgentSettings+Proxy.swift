import Basics
import Kubernetes
package import Membership
import NIOCore
import NodeKit
package import Transport

extension AgentSettings {
  package var proxyOptions: ProxyOptions {
    var options = ProxyOptions()
    options.isForbiddenUnready = kubernetes != nil
    if kubernetes != nil {
      options.checkInterval = .seconds(1)
      options.readinessPage = ProxyOptions.ownReadinessPage
    }
    return options
  }

  /// The hosts where a control-plane node's proxy listens; if there are none, the reason.
  package var ownProxy: (hosts: [String], reason: String?) {
    guard hasProxy else { return ([], "--no-proxy") }
    let port = apiserverPort
    if isArbiter || apiserverEndpoint != nil {
      // With this port taken, an API server that binds to all addresses could not start.
      guard apiserverEndpoint.map({ Int($0.port) }) != port else {
        return (
          [], "port \(port) is the API server's own; give the proxy another with --apiserver-port"
        )
      }
      return (address.isLoopback ? [address.description] : Self.loopback, nil)
    }
    if listen.isUnspecified {
      return ([], "the API server of this node listens on all addresses")
    }
    if listen.isLoopback { return ([], "the API server of this node has \(listen):\(port)") }
    return (Self.loopback, nil)
  }

  /// Writes the kubeconfig of a node in that role.
  package func writeKubeconfig(as role: NodeRole) throws {
    let files = KubernetesFiles(dataDirectory)
    guard role == .worker else {
      return try files.writeKubeconfig(
        server: isArbiter ? proxyAddress : apiserverAddress, isProxy: isArbiter)
    }
    try files.writeWorkerKubeconfig(
      proxy: proxyAddress, certificate: kubernetes == nil ? nil : dataDirectory.nodeCertificate)
  }

  /// The loopback addresses of every machine.
  static let loopback = ["127.0.0.1", "::1"]
}
