// The embedded Kubernetes API of a control-plane node. A stop ends open watches first, so that it
// does not wait for them.

import HummingbirdCore
import Membership
import NodeFiles
import NodeOptions

struct KubernetesServer: Sendable {
  private let http: HTTPServer
  private let hub: KubernetesHub

  /// Starts the server and returns once it listens.
  /// - Throws: `Failure` with the address if it cannot listen there.
  static func start(_ daemon: Daemon, _ node: ControlPlane) async throws -> KubernetesServer {
    let settings = daemon.settings
    let files = KubernetesFiles(settings.dataDirectory)
    let addresses = Set([settings.address, settings.listen] + settings.extraAddresses)
    let hub = KubernetesHub(node)
    let routes = KubernetesRoutes(
      daemon: daemon, hub: hub, callers: KubernetesAuthenticator(try files.authority()))
    let http = try await HTTPServer.start(
      routes, on: .hostname(settings.listen.description, port: settings.apiserverPort),
      named: "\(settings.listen.bracketed):\(settings.apiserverPort)",
      tls: try files.serverTLS(addresses: addresses.map(\.description).sorted()),
      pendingConnections: daemon.pendingConnections, loops: daemon.httpGroup, logger: daemon.logger)
    return KubernetesServer(http: http, hub: hub)
  }

  func stop() async {
    hub.close()
    await http.stop()
  }
}
