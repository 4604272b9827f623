import Components
import Datastore
import EtcdAPI
import Logging
import Membership
import NIOCore
import NodeFiles
import NodeRuntime
import Platform
import Proxy
import Transport

/// Moves pods off API servers that fail: carries out what `ServiceFailover` decides, for the
/// outages that this node's proxy observes.
struct PodFailover: NodeService {
  let supervisor: Supervisor
  let proxy: TCPProxy
  let context: NodeContext
  let clock: any ServiceClock

  func run() async {
    var hasWarned = false
    // Requests to Kubernetes can wait for an election, so no reset waits for them.
    let (hosts, removals) = AsyncStream<[String]>.makeStream(bufferingPolicy: .bufferingNewest(1))
    async let remover: Void = removeEndpoints(hosts)
    for await outages in proxy.outages() {
      // Only a control-plane node has the datastore, and the right to change the Service.
      if context.file.role == .controlPlane {
        removals.yield(outages.filter { ServiceFailover($0).removesEndpoint }.map(\.address.host))
      }
      for outage in outages where ServiceFailover(outage).resetsConnections {
        guard await supervisor.runsKubeProxy else { break }
        do {
          try await ServiceFailover.resetConnections(to: outage.address)
        } catch  where !hasWarned && !Task.isCancelled {
          hasWarned = true
          context.logger.warning(
            "pods here keep their connections to \(outage.address): \(error); see: muster doctor")
        } catch {}
        await clock.sleep(.milliseconds(300))
      }
    }
    removals.finish()
    await remover
  }

  private func removeEndpoints(_ batches: AsyncStream<[String]>) async {
    for await hosts in batches {
      for host in hosts { try? await removeEndpoint(host) }
      await clock.sleep(.milliseconds(400))
    }
  }

  private func removeEndpoint(_ host: String) async throws {
    guard let server = supervisor.node.anyAPIServer else { return }
    let prefix = await supervisor.flag("etcd-prefix", of: .apiserver) ?? "/registry"
    let key =
      "/" + (prefix.split(separator: "/") + ["masterleases", host[...]]).joined(separator: "/")
    let isRemoved = try await KubernetesClient.with(server, context.directory, group: context.group)
    {
      try await $0.removeEndpoint(host) { try await delete(key) }
    }
    if isRemoved { context.logger.warning("\(host) is taken out of the Service kubernetes") }
  }

  private func delete(_ key: String) async throws {
    var request = ProtobufWriter()
    request.add(1, key)
    let client = try await EtcdClient.connect(to: .socket(path: context.directory.datastoreSocket))
    do {
      _ = try await client.call("/etcdserverpb.KV/DeleteRange", request.bytes, timeout: .seconds(2))
    } catch {
      await client.close()
      throw error
    }
    await client.close()
  }
}
