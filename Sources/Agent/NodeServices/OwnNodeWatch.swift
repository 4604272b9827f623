import KubernetesClient
import KubernetesObjects
import Logging
import Platform
import Projections

/// Watches this node's own Node, so that its kubelet can register again if that is deleted, and so
/// that `health` fails while it is under pressure.
struct OwnNodeWatch: NodeService {
  let name: String
  let kubernetes: KubernetesClient
  let alert: Shared<Alert?>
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
      let nodes = cache.current[query]
      report(nodes.map { !$0.isEmpty })
      alert.replace(by: nodes?[name].flatMap(Self.pressureAlert))
      if let failure = cache.failure(of: [query.erased]) {
        logger.debug("the Node \(name) is not watched: \(failure)")
      }
      await changes.wait(above: version)
    }
    cache.subscribe(changes, to: [])
    report(nil)
  }

  private static let pressures = [
    (condition: "DiskPressure", lack: "disk space", look: "df -h /var/lib/kubelet"),
    (condition: "MemoryPressure", lack: "memory", look: "ps -eo rss,pid,comm --sort=rss"),
    (condition: "PIDPressure", lack: "process ids", look: "ps -eo nlwp,pid,comm --sort=nlwp"),
  ]

  /// Returns nil unless the kubelet reports a lack.
  static func pressureAlert(of node: Node) -> Alert? {
    let present = node.status.conditions.filter { $0.status == "True" }.map(\.type)
    guard let pressure = pressures.first(where: { present.contains($0.condition) }) else {
      return nil
    }
    let name = node.metadata.name
    return Alert(
      kind: Alert.kubernetes,
      text: "\(name) lacks \(pressure.lack) (\(pressure.condition)), so its kubelet evicts pods, "
        + "and refuses new ones until five minutes after the lack has ended",
      fix: "on \(name): \(pressure.look)")
  }
}
