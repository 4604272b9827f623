// Starts and stops what a control-plane node serves to Kubernetes and its clients.

import Components
import NodeFiles
import NodeOptions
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
    var proxy = servers.withLock { $0.proxy }
    if proxy == nil { proxy = await ControlPlaneProxy.start(context, node.appliedState) }
    let datastore = await DatastoreServer.start(context, node.datastore)
    let observer = KubernetesObserver(node, settings: settings, proxy: proxy?.proxy)
    node.kubernetes.withLock { $0 = observer }
    servers.withLock { [proxy] in
      ($0.proxy, $0.datastore, $0.observer) = (proxy, datastore, observer)
    }
  }

  func writeWorkerKubeconfig() throws {
    try KubernetesFiles(directory).writeWorkerKubeconfig(
      proxy: settings.proxyAddress,
      certificate: settings.kubernetes == nil ? nil : directory.nodeCertificate)
  }

  /// - Parameter keepsProxy: whether the way to the other API servers stays open.
  func stopKubernetes(keepsProxy: Bool = false) async {
    await servers.withLock { $0.observer.take() }?.stop()
    let (server, proxy, watch, datastore) = servers.withLock {
      (
        $0.kubernetes.take(), keepsProxy ? nil : $0.proxy.take(), $0.watch.take(),
        $0.datastore.take()
      )
    }
    await datastore?.stop()
    await watch?.stop()
    await proxy?.stop()
    await server?.stop()
  }
}
