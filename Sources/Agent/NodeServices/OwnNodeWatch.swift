import KubernetesClient
import KubernetesObjects
import Logging
import Platform

/// Watches this node's own Node, so that its kubelet can register again if that is deleted.
struct OwnNodeWatch: NodeService {
  let name: String
  let kubernetes: KubernetesClient
  let clock: any ServiceClock
  let logger: Logger
  /// Gets whether the Node exists; nil if that is not known.
  let report: @Sendable (Bool?) -> Void

  func run() async {
    let cache = ObjectCache(kubernetes, clock: clock)
    let query = Node.named(name)
    let changes = VersionSignal()
    cache.subscribe(changes, to: [query.erased])
    while !Task.isCancelled {
      let version = changes.version
      report(cache.current[query].map { !$0.isEmpty })
      if let failure = cache.failure(of: [query.erased]) {
        logger.debug("the Node \(name) is not watched: \(failure)")
      }
      await changes.wait(above: version)
    }
    cache.subscribe(changes, to: [])
    report(nil)
  }
}
