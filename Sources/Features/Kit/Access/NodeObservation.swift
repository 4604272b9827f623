package import Basics
package import Kubernetes
package import Membership
import NodeKit
package import Projections
package import Rules
package import Transport

/// A control-plane node's one view of Kubernetes, from which status, nodes, health, the doctor, the
/// metrics and the page are made. Its controllers keep it current.
package struct NodeObservation: Sendable {
  /// How long the Nodes count after their watch has failed. Another server usually answers at once.
  private static let grace = Duration.seconds(5)

  package let controllers: ControllerGroup
  private let proxy: TCPProxy?

  package init(_ controllers: ControllerGroup, through proxy: TCPProxy?) {
    self.controllers = controllers
    self.proxy = proxy
  }

  /// Returns whether Kubernetes is known to have a Node as not Ready.
  package func isUnready(_ name: String) -> Bool { controllers.cache.current.isUnready(name) }

  /// Returns whether that Node is known to take no new pods.
  package func isCordoned(_ name: String) -> Bool { controllers.cache.current.isCordoned(name) }

  /// Returns the claims whose data was last known to be on a node; nil if none were ever read.
  package func claims(on name: String, in cluster: Cluster) -> [String]? {
    controllers.cache.lastKnown.claims(on: name, in: cluster)
  }

  /// Returns the volumes as they were last known; nil if they were never read.
  package func volumes(in cluster: Cluster, at now: Timestamp) -> VolumeList? {
    controllers.cache.lastKnown.volumeList(in: cluster, at: now)
  }

  /// All objects as they were last known.
  package var lastKnownObjects: CachedObjects { controllers.cache.lastKnown }
  /// The objects whose watches work now.
  package var currentObjects: CachedObjects { controllers.cache.current }

  /// Returns whether Kubernetes is known to show a volume on a node.
  package func hasSettled(_ volume: String, on node: String) -> Bool {
    controllers.cache.current.hasSettled(volume, on: node)
  }

  /// Returns the state of the members' Nodes and API servers.
  package func observed(in cluster: Cluster) -> ObservedKubernetes {
    let servers = proxy.map { proxy in
      let ready = Set(proxy.backends.filter(\.isReady).map(\.address))
      return cluster.apiServers.filter { member in
        member.record.endpoints.apiserver.map { ready.contains(HostPort($0)) } ?? false
      }
    }
    return ObservedKubernetes(
      nodes: nodes(of: cluster), readyServers: servers.map { Set($0.map(\.id)) })
  }

  private func nodes(of cluster: Cluster) -> ObservedKubernetes.Nodes {
    let cache = controllers.cache
    if let problems = cache.followed(within: Self.grace).problems(in: cluster) {
      return .known(problems: problems)
    }
    let failure = cache.failure(of: CachedObjects.aboutMembers).map { ChangeFailure($0) }
    return .unknown(failure?.description ?? "no API server has answered yet")
  }
}
