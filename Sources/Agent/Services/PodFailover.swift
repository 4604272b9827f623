import Datastore
import DatastoreServer
import Kubernetes
import Logging
import Membership
import NIOCore
import NodeKit
import Platform
import Rules
import Transport

/// Moves pods off API servers that fail: carries out what `ServiceFailover` decides, for the
/// outages that this node's proxy observes. It is no controller, since the cache may be fed by the
/// very server that has failed.
struct PodFailover: NodeService {
  let supervisor: Supervisor
  let proxy: TCPProxy
  /// Returns a client that is not connected to the failed server.
  let connect: @Sendable () -> KubernetesClient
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
    var failing: Set<String> = []
    for await hosts in batches {
      failing.formIntersection(hosts)
      for host in hosts {
        do {
          try await removeEndpoint(host)
        } catch {
          guard failing.insert(host).inserted, !Task.isCancelled else { continue }
          context.logger.info("\(host) is still in the Service kubernetes: \(ChangeFailure(error))")
        }
      }
      await clock.sleep(.milliseconds(400))
    }
  }

  /// Takes an API server out of the Service `kubernetes`, unless it is the last one there.
  private func removeEndpoint(_ host: String) async throws {
    let kubernetes = connect()
    let found = try await kubernetes.get(EndpointSlice.self, named: "kubernetes", in: "default")
    guard let slice = found else { return }
    var rest = slice
    rest.endpoints.removeAll { $0.addresses == [host] }
    guard rest != slice, !rest.endpoints.isEmpty else { return }

    // The other servers would put it back from its lease.
    let prefix = await supervisor.flag("etcd-prefix", of: .apiserver) ?? "/registry"
    let lease: [Substring] = prefix.split(separator: "/") + ["masterleases", host[...]]
    try await delete("/" + lease.joined(separator: "/"))
    // Another node may have been first.
    if try await kubernetes.perform(ObjectWrite(.update(from: slice), rest)) == .done {
      context.logger.warning("\(host) is taken out of the Service kubernetes")
    }
  }

  private func delete(_ key: String) async throws {
    var request = ProtobufWriter()
    request.add(1, key)
    let client = try await GRPCClient.connect(to: .socket(path: context.directory.datastoreSocket))
    do {
      _ = try await client.call("/etcdserverpb.KV/DeleteRange", request.bytes, timeout: .seconds(2))
    } catch {
      await client.close()
      throw error
    }
    await client.close()
  }
}
