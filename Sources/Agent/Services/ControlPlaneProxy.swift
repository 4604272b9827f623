// The proxy of a control-plane node on its loopback addresses. Local clients, such as a kubelet or
// an operator's kubectl, reach the API servers as on a worker: 127.0.0.1:16443 works on every node
// without a load balancer. The list of servers comes from the applied state.

import Kubernetes
import Logging
import Membership
import NIOCore
import NodeKit
import Platform
import Transport

struct ControlPlaneProxy: NodeService {
  let proxy: TCPProxy
  let state: AppliedState

  /// Starts the proxy on the addresses that this node's own API server leaves free. Returns nil,
  /// and logs why, if there are none.
  static func start(_ context: NodeContext, _ state: AppliedState) async -> ControlPlaneProxy? {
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
    // Without credentials, the proxy checks the servers anonymously.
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
    return ControlPlaneProxy(proxy: proxy, state: state)
  }

  func run() async {
    var incarnation: UInt64 = 0
    while !Task.isCancelled {
      let version = state.endpoints.version
      let list = state.directory.endpoints
      let servers = list.candidates
      // The servers from before a recovery are given up, even if no other one is left.
      if !servers.isEmpty || list.incarnation != incarnation {
        incarnation = list.incarnation
        proxy.setBackends(servers.map { HostPort($0) })
      }
      await state.endpoints.wait(above: version)
    }
  }

  func stop() async { await proxy.shutdown() }
}
