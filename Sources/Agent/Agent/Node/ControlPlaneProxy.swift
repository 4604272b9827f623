// The proxy of a control-plane node on its loopback addresses. Local clients, such as a kubelet or
// an operator's kubectl, reach the API servers as on a worker: 127.0.0.1:16443 works on every node
// without a load balancer. The list of servers comes from the applied state.

import AgentAPI
import Components
import Logging
import Membership
import NIOCore
import NodeOptions
import Proxy
import Transport
import WorkerProxy

final class ControlPlaneProxy: Sendable {
  let proxy: TCPProxy
  private let following: Task<Void, Never>

  /// Starts the proxy on the addresses that this node's own API server leaves free. Returns nil,
  /// and logs why, if there are none.
  static func start(_ context: NodeContext, _ board: AppliedState) async -> ControlPlaneProxy? {
    let listener = context.settings.ownProxy
    if let reason = listener.reason {
      context.logger.info("no proxy to the API servers on this node: \(reason)")
    }
    guard !listener.hosts.isEmpty else { return nil }
    var options = context.settings.proxyOptions
    // There are few clients, so one thread is enough.
    options.threads = 1
    // muster's own read-only API fails only with its agent, and a client notices that by itself.
    if context.settings.apiserverEndpoint == nil, !context.settings.isArbiter {
      options.checkInterval = .seconds(10)
    }
    let proxy = ProxyFactory.make(
      context.group, logger: context.logger, options: options,
      credentials: try? ClientCredentials(context.identity),
      renewCredentials: { [directory = context.directory] in directory.readinessCredentials() })
    var bound = 0
    for host in listener.hosts {
      do {
        _ = try await proxy.listen(on: HostPort(host, context.settings.apiserverPort))
        bound += 1
      } catch {
        // Another agent on this machine uses the port, or there is no IPv6.
        context.logger.info("no proxy to the API servers on \(host): \(error)")
      }
    }
    guard bound > 0 else {
      await proxy.shutdown()
      return nil
    }
    return ControlPlaneProxy(proxy, board)
  }

  private init(_ proxy: TCPProxy, _ board: AppliedState) {
    self.proxy = proxy
    following = Task {
      var incarnation: UInt64 = 0
      while !Task.isCancelled {
        let version = board.endpoints.version
        let list = board.directory.endpoints
        let servers = list.candidates
        // The servers from before a recovery are given up, even if no other one is left.
        if !servers.isEmpty || list.incarnation != incarnation {
          incarnation = list.incarnation
          proxy.setBackends(servers.map { HostPort($0.host.description, Int($0.port)) })
        }
        _ = await board.endpoints.wait(above: version, timeout: .seconds(60))
      }
    }
  }

  func stop() async {
    following.cancel()
    await following.value
    await proxy.shutdown()
  }
}

extension Settings {
  var proxyOptions: ProxyOptions {
    var options = ProxyOptions()
    options.isForbiddenUnready = kubernetes != nil
    if kubernetes != nil {
      (options.checkInterval, options.keepsCheckConnections) = (.seconds(1), true)
    }
    return options
  }

  /// The hosts where a control-plane node's proxy listens; if there are none, the reason.
  var ownProxy: (hosts: [String], reason: String?) {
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

  /// The loopback addresses of every machine.
  static let loopback = ["127.0.0.1", "::1"]
}
