// Starts and stops what a control-plane node serves to Kubernetes and its clients.

import LocalNode
import Synchronization

extension Daemon {
  /// Starts the embedded Kubernetes API, or checks the real API server of this node.
  func startKubernetes(_ node: ControlPlane) async throws {
    try loggingFailure {
      try KubernetesFiles(directory).writeKubeconfig(
        server: settings.isArbiter ? settings.proxyAddress : settings.apiserverAddress,
        isProxy: settings.isArbiter)
    }
    if settings.apiserverEndpoint == nil, !settings.isArbiter {
      let server = try await KubernetesServer.start(self, node)
      servers.withLock { $0.kubernetes = server }
    } else {
      let watch = try watchAPIServer(node)
      servers.withLock { $0.watch = watch }
    }
    let proxy = await ControlPlaneProxy.start(context, node.appliedState)
    let datastore = await DatastoreServer.start(context, node.datastore)
    servers.withLock { ($0.proxy, $0.datastore) = (proxy, datastore) }
  }

  func stopKubernetes() async {
    let (server, proxy, watch, datastore) = servers.withLock { servers in
      defer {
        (servers.kubernetes, servers.proxy, servers.watch, servers.datastore) = (nil, nil, nil, nil)
      }
      return (servers.kubernetes, servers.proxy, servers.watch, servers.datastore)
    }
    await datastore?.stop()
    await watch?.stop()
    await proxy?.stop()
    await server?.stop()
  }
}
