import FeatureKit
import Kubernetes
import Logging
import Platform
import Projections
import Rules

/// The part of an `ObjectCache` that a keeper reads.
protocol WatchedObjects: Sendable {
  var current: CachedObjects { get }
  func failure(of queries: Set<AnyObjectQuery>) -> (any Error)?
  func subscribe(_ signal: VersionSignal, to queries: Set<AnyObjectQuery>)
}

extension ObjectCache: WatchedObjects {}

/// Watches this node's own Node, so that its kubelet can register again if that is deleted, and so
/// that `health` fails while it is under pressure.
struct OwnNodeKeeper: Keeper {
  private static let id: ConditionID = "node-pressure"

  let condition = id
  let duty = "watch its Node"
  let cache: any WatchedObjects
  /// Gets whether the Node exists; nil if that is not known.
  let report: @Sendable (Bool?) -> Void
  private let changes = VersionSignal()
  var isWatching = false

  var signals: [VersionSignal] { [changes] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let query = Node.named(pass.node)
    if !exchange(&isWatching, with: true) { cache.subscribe(changes, to: [query.erased]) }
    let nodes = cache.current[query]
    report(nodes.map { !$0.isEmpty })
    if let alert = nodes?[pass.node].flatMap(Self.pressureAlert) { pass.report(alert) }
    guard nodes == nil else { return }
    if let refusal = cache.failure(of: [query.erased]) as? RefusedRequest, !refusal.mayPass {
      throw Failure.unanswered(refusal)
    }
    // If no API server answers this node, its Node turns NotReady, which fails `health`.
    pass.skip()
  }

  func stop() async {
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
      id, of: name,
      text: "\(name) lacks \(pressure.lack) (\(pressure.condition)), so its kubelet evicts pods, "
        + "and refuses new ones until five minutes after the lack has ended",
      fix: "on \(name): \(pressure.look)")
  }
}
