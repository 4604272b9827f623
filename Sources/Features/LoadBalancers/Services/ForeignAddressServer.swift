import Basics
import FeatureKit
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import Transport

/// Serves the API at further addresses of its certificate, which another program such as keepalived
/// may bring to this machine at any time.
struct ForeignAddressServer: NodeService {
  let log: any ClusterLog
  let supervisor: Supervisor
  let context: NodeContext
  let clock: any ServiceClock

  func run() async {
    // An API server that listens on all addresses must get its port first.
    while await !supervisor.hasReadyAPIServer {
      guard await clock.sleep(.milliseconds(500)) else { return }
    }
    var proxies: [Host: TCPProxy?] = [:]
    repeat {
      let index = log.applied.version
      let wanted = hosts(in: await log.cluster())
      for host in Set(proxies.keys).subtracting(wanted) {
        await proxies.removeValue(forKey: host)??.shutdown()
      }
      for host in wanted.subtracting(proxies.keys) { proxies[host] = .some(await open(host)) }
      let servers = log.memberDirectory.endpoints.candidates.map { HostPort($0) }
      for proxy in proxies.values { proxy?.setBackends(servers) }
      await log.applied.wait(above: index)
    } while await clock.sleep(.seconds(1))
    for proxy in proxies.values { await proxy?.shutdown() }
  }

  /// In a cluster of release 0.2.0, the operator's own proxy may serve at an `--extra-address`.
  private func hosts(in cluster: Cluster) -> Set<Host> {
    let names = (cluster.setup[SettingKey.apiNames] ?? "").split(separator: ",").map(String.init)
    let own = cluster.setup.failsOver ? context.settings.chosenAddresses.map(\.description) : []
    let served =
      cluster.apiServers.map(\.record.endpoints.apiserver?.host) + [cluster.setup.apiAddress]
    return Set((names + own).compactMap(AddressPool.host).filter { !served.contains($0) })
  }

  private func open(_ host: Host) async -> TCPProxy? {
    guard let address = Address(host: host, port: context.settings.apiserverAddress.port) else {
      return nil
    }
    do { return try await context.floatingProxy(at: address) } catch {
      context.logger.info("muster does not serve the API at \(host): \(error)")
      return nil
    }
  }
}
