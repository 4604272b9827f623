import Kubernetes
import Logging
import Platform
import Rules

/// Watches the pods of this node that have not started. The first call starts the watch.
struct WaitingPods: Sendable {
  private let cache: ObjectCache
  private let query: ObjectQuery<Pod>
  private let logger: Logger
  private let changes = VersionSignal()

  init(on node: String, kubernetes: KubernetesClient, clock: any ServiceClock, logger: Logger) {
    self.logger = logger
    cache = ObjectCache(kubernetes, clock: clock)
    query = ObjectQuery(fields: ["spec.nodeName": node, "status.phase": "Pending"])
  }

  /// Returns the UIDs of those for which the runtime has no sandbox.
  func withoutSandbox() -> Set<String> {
    cache.subscribe(changes, to: [query.erased])
    if let failure = cache.failure(of: [query.erased]) {
      logger.debug("the pods that wait on this node are not watched: \(failure)")
    }
    let pods = cache.current[query]?.filter { pod in
      pod.status.conditions.contains {
        $0.type == "PodReadyToStartContainers" && $0.status == "False"
      }
    }
    return Set(pods?.map(\.metadata.uid) ?? [])
  }

  func stop() { cache.subscribe(changes, to: []) }
}
