// Reports this node's addresses and the readiness of its API server to the log.

import Components
import Membership
import NodeFiles
import NodeOptions
import Replication
import Schema

extension Daemon {
  /// Returns the update that the log needs; nil if the log is up to date.
  /// - Parameter isReady: whether the API server is ready; nil keeps the recorded state of a real
  ///   one. The embedded API server is ready whenever this node is.
  func endpointUpdate(
    _ node: ControlPlane, _ ownID: NodeID, isReady: Bool?
  ) async -> EndpointRefreshed? {
    let recorded = await node.driver.withReplica { $0.cluster.node(ownID) }
    let isReady =
      settings.apiserverEndpoint == nil
      ? !settings.isArbiter : isReady ?? recorded?.apiserverReady ?? false
    let update = EndpointRefreshed(
      node: ownID, endpoints: settings.endpoints(for: .controlPlane), apiserverReady: isReady,
      version: settings.reportedVersion(for: .controlPlane).field)
    return recorded?.matches(update) == true ? nil : update
  }

  /// Starts checking the real API server of this node, if it has one.
  func watchAPIServer(_ node: ControlPlane) throws -> APIServerWatch? {
    guard let endpoint = settings.apiserverEndpoint, let ownID = file.nodeID else { return nil }
    let name = settings.name
    return APIServerWatch(
      endpoint, group: httpGroup,
      authority: try KubernetesFiles(directory).authorityPEM()?.certificate,
      credentials: settings.kubernetes == nil ? nil : directory.readinessCredentials(),
      logger: logger,
      recorded: {
        await node.driver.withReplica { replica in
          replica.cluster.node(ownID).flatMap { $0.isActive ? $0.apiserverReady : nil }
        }
      },
      tell: { isReady in
        guard let update = await self.endpointUpdate(node, ownID, isReady: isReady) else {
          return true
        }
        let outcome = await node.driver.submit(
          Membership.Request(
            id: .generate(), command: .refreshEndpoints(update), actor: name, origin: ownID),
          timeout: .seconds(5))
        if case .committed = outcome { return true }
        return false
      })
  }
}
