// The embedded Kubernetes API of a control-plane node. A stop ends open watches first, so that it
// does not wait for them.

import Basics
import HummingbirdCore
import Membership
import NodeKit
import Platform

struct KubernetesServer: NodeService {
  private let http: HTTPServer
  private let hub: KubernetesHub

  /// Starts the server and returns once it listens.
  /// - Throws: `Failure` with the address if it cannot listen there.
  static func start(_ agent: RunningNode, _ node: ControlPlane, _ pending: PendingConnections)
    async throws -> KubernetesServer
  {
    let settings = agent.settings
    let files = KubernetesFiles(settings.dataDirectory)
    let addresses = Set([settings.address, settings.listen] + settings.extraAddresses)
    let hub = KubernetesHub(node)
    let routes = KubernetesRoutes(
      agent: agent, hub: hub, callers: KubernetesAuthenticator(try files.ca()))
    let http = try await HTTPServer.start(
      routes, on: .hostname(settings.listen.description, port: settings.apiserverPort),
      named: "\(settings.listen.bracketed):\(settings.apiserverPort)",
      tls: try files.serverTLS(addresses: addresses.map(\.description).sorted()),
      pendingConnections: pending, loops: agent.httpGroup, logger: agent.logger)
    return KubernetesServer(http: http, hub: hub)
  }

  func stop() async {
    hub.close()
    await http.stop()
  }
}
