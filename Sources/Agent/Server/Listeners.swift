import Basics
package import FeatureKit
import HummingbirdCore
import HummingbirdTLS
import Logging
import Membership
import NodeKit
package import Platform
import Transport

/// The agent's HTTP servers: the admin socket, the cluster port and the port for metrics.
package final class Listeners: Sendable {
  private let agent: RunningNode
  private let features: [any AgentFeature]
  private let pages = Shared(PageAccess())
  /// The limit on connections from non-members, shared by all open ports.
  private let pending: PendingConnections
  private let cluster = Shared<[HTTPServer]>([])
  private let others = Shared<[HTTPServer]>([])

  package init(_ agent: RunningNode, features: [any AgentFeature]) {
    self.agent = agent
    self.features = features
    pending = PendingConnections(logger: agent.logger) { key in
      guard case .controlPlane(let node) = agent.mode else { return false }
      return node.memberDirectory.entry(key) != nil
    }
  }

  package var isClusterPortOpen: Bool { !cluster.value.isEmpty }

  /// Opens the cluster port with the node's current certificate, unless it is open.
  package func openClusterPort() async throws {
    guard !isClusterPortOpen else { return }
    let settings = agent.settings
    let own = try TLSSettings.clusterAPI(identity: agent.identity)
    let tls = TLSChannelConfiguration(
      tlsConfiguration: own.configuration, customVerificationCallback: own.verify)
    let responder = Routes(agent: agent, features: features, pages: pages, isLocal: false)
      .responder()
    func listen(on host: Host) async throws {
      let server = try await HTTPServer.start(
        responder, on: .hostname(host.description, port: settings.clusterPort),
        named: "\(host.bracketed):\(settings.clusterPort)", tls: tls,
        pendingConnections: pending, loops: agent.httpGroup, logger: agent.logger)
      cluster.withLock { $0.append(server) }
    }
    try await listen(on: settings.listen)
    for extra in settings.extraClusterAddresses where extra.host != settings.listen {
      do { try await listen(on: extra.host) } catch {
        agent.logger.info("not listening on \(extra): \(error)")
      }
    }
  }

  package func closeClusterPort() async { await stop(cluster.replace(by: [])) }

  /// Opens the admin socket, in place of one that an earlier run has left.
  package func openSocket() async throws {
    let socket = agent.directory.socket
    try agent.directory.remove(socket)
    let server = try await HTTPServer.start(
      Routes(agent: agent, features: features, pages: pages, isLocal: true).responder(),
      on: .unixDomainSocket(path: socket), named: socket, tls: nil,
      loops: agent.httpGroup, logger: agent.logger)
    others.withLock { $0.append(server) }
  }

  /// Serves the metrics over plain HTTP, if `--metrics` asks for it. A failure is only logged,
  /// since the node works without it. Off the loopback addresses, clients send a token.
  package func openMetricsPort() async {
    guard let address = agent.settings.metrics else { return }
    do {
      let routes = Routes(agent: agent, features: features, pages: pages, isLocal: false)
      let route = routes.plainMetrics(token: try address.host.isLoopback ? nil : metricsToken())
      let server = try await HTTPServer.start(
        routes.responder(for: [route]),
        on: .hostname(address.host.description, port: Int(address.port)), named: "\(address)",
        tls: nil, pendingConnections: pending, loops: agent.httpGroup, logger: agent.logger)
      others.withLock { $0.append(server) }
      agent.logger.info("metrics are served on http://\(address)/metrics")
    } catch {
      agent.logger.error("no metrics on \(address), everything else goes on: \(error)")
    }
  }

  /// Returns the token in the data directory, and creates it if there is none.
  private func metricsToken() throws(Failure) -> String {
    let directory = agent.directory
    let path = directory.metricsToken
    guard let bytes = try directory.read(path) else {
      let token = hex(Random.bytes(32))
      try directory.write(Array("\(token)\n".utf8), to: path)
      return token
    }
    let words = String(decoding: bytes, as: UTF8.self).split(whereSeparator: \.isWhitespace)
    guard words.count == 1 else {
      throw Failure("\(path) has no token; delete it to get a new one at the next start")
    }
    return String(words[0])
  }

  /// Starts muster's own read-only Kubernetes API.
  package func readOnlyAPI(of node: ControlPlane) async throws -> any NodeService {
    try await KubernetesServer.start(agent, node, pending)
  }

  /// Closes everything, and gives open requests some time.
  package func close() async { await stop(cluster.replace(by: []) + others.replace(by: [])) }

  private func stop(_ servers: [HTTPServer]) async {
    await withDiscardingTaskGroup { stops in
      for server in servers { stops.addTask { await server.stop() } }
    }
  }
}
