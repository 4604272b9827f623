// Serves the metrics to clients without a node's key, over plain HTTP (`--metrics`). The loopback
// addresses of this machine are open to all its programs; at any other one, clients send a token.

import Crypto
import Hummingbird
import Logging
import Membership
import NIOCore
import NodeFiles
import NodeOptions
import Platform
import Synchronization

extension Daemon {
  /// Starts the server if an option asks for it. A failure is only logged, since the node works
  /// without it.
  func startMetricsServer() async {
    guard let address = settings.metrics else { return }
    do {
      let token = try address.host.isLoopback ? nil : metricsToken()
      let server = try await HTTPServer.start(
        Routes(daemon: self, isLocal: false).metricsRouter(token: token).buildResponder(),
        on: .hostname(address.host.description, port: Int(address.port)), named: "\(address)",
        tls: nil, pendingConnections: pendingConnections, loops: httpGroup, logger: logger)
      servers.withLock { $0.metrics = server }
      logger.info("metrics are served on http://\(address)/metrics")
    } catch {
      logger.error("no metrics on \(address), everything else goes on: \(error)")
    }
  }

  /// Returns the token in the data directory, and creates it if there is none.
  private func metricsToken() throws(Failure) -> String {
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
}

extension Routes {
  /// - Parameter token: What clients must send; nil if they need nothing.
  fileprivate func metricsRouter(token: String?) -> AgentRouter {
    let router = AgentRouter(
      context: AgentRequestContext.self, options: .autoGenerateHeadEndpoints)
    // Digests are compared in constant time.
    let expected = token.map { SHA256.hash(data: Array("Bearer \($0)".utf8)) }
    route(router, .get, "/metrics") { request, _ in
      let given = request.headers[.authorization].map { SHA256.hash(data: Array($0.utf8)) }
      guard expected == nil || given == expected else {
        return Response(
          status: .unauthorized, headers: [.wwwAuthenticate: "Bearer"],
          body: .init(
            byteBuffer: ByteBuffer(
              string: "send the token of this node's file metrics-token: "
                + "Authorization: Bearer TOKEN\n")))
      }
      return await daemon.metrics()
    }
    return router
  }
}
