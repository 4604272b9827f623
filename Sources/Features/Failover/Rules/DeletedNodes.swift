import Basics
import Membership

/// Replaces the pods of former members whose Nodes were just deleted. Kubernetes takes a minute to
/// notice such pods, and a restore, a recovery or a forced removal leaves no outage for them.
struct DeletedNodes: Sendable {
  /// After this time, Kubernetes has deleted the pods itself.
  private static let attention = Duration.seconds(90)

  /// The names of the Nodes in the last pass.
  private var known: Set<String> = []
  private var deletedAt: [String: Instant] = [:]

  mutating func plan(_ nodes: ObjectList<Node>, _ pass: inout ControllerPass) {
    let cluster = pass.cluster
    let names = Set(nodes.unsorted.map(\.fullName))
    for name in known.subtracting(names) where cluster.departed.contains(where: { $0.name == name })
    {
      deletedAt[name] = pass.now
    }
    known = names
    deletedAt = deletedAt.filter { name, time in
      let isBack = names.contains(name) || cluster.node(named: name)?.isActive == true
      return !isBack && !pass.hasPassed(time + Self.attention)
    }
    guard cluster.setup.failsOver else { return }
    for name in deletedAt.keys.sorted() {
      guard let pods = pass.list(Pod.on(node: name)), let placement = pass.placement(for: pods)
      else { continue }
      for pod in pods where placement.failover(of: pod) == .isReplaced {
        pass.change("delete the pod \(pod.fullName) on \(name)", .write(.delete, pod))
      }
    }
  }
}
