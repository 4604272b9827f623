import KubernetesClient
import KubernetesObjects
import Platform

/// Watches the pods of this node that have not started. The watch begins with the first question.
struct WaitingPods: NodeService {
  private let cache: ObjectCache
  private let query: ObjectQuery<Pod>
  private let changes = VersionSignal()

  init(on node: String, kubernetes: KubernetesClient, clock: any ServiceClock) {
    cache = ObjectCache(kubernetes, clock: clock)
    query = ObjectQuery(fields: ["spec.nodeName": node, "status.phase": "Pending"])
  }

  /// Returns the UIDs of those for which the runtime has no sandbox.
  func withoutSandbox() -> Set<String> {
    cache.subscribe(changes, to: [query.erased])
    let pods = cache.current[query]?.filter { pod in
      pod.status.conditions.contains {
        $0.type == "PodReadyToStartContainers" && $0.status == "False"
      }
    }
    return Set(pods?.map(\.metadata.uid) ?? [])
  }

  func stop() async { cache.subscribe(changes, to: []) }
}
