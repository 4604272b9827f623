// Changes that no log of this node records are stored for its hooks before they happen.

package import Basics
import Membership
package import NodeKit
import Replay

/// What `hooks.json` must know of a change.
enum HookRecord {
  /// The hooks begin with the join. A worker stores the join itself, too.
  case join(JoinAnswer)
  /// A worker's hooks keep the list that they know, and are told of new API servers, not of a join.
  case successor(JoinAnswer)
  /// The hooks go on with the event of that index, in a new log.
  case role(since: UInt64)
  case demotion(EndpointsAnswer, since: UInt64)

  func store(for next: NodeFile, _ directory: DataDirectory) throws {
    let context = HookContext(next, directory)
    func trigger(_ hook: HookName, _ index: UInt64, _ list: EndpointsAnswer) -> HookTrigger {
      context.trigger(
        hook, index: index, about: context.ownSubject, before: nil, after: context.view(list))
    }
    switch self {
    case .join(let answer) where next.role == .worker:
      let joined = trigger(.joined, answer.index, answer.endpoints)
      try HookLedger.startCluster(
        next.cluster, after: nil, list: answer.endpoints, adding: joined, directory)
    case .join(let answer):
      try HookLedger.startCluster(
        next.cluster, after: answer.index - min(1, answer.index), directory)
    case .successor(let answer):
      let list = try HookLedger.load(directory)?.list ?? answer.endpoints
      try HookLedger.startCluster(next.cluster, after: nil, list: list, directory)
    case .role(let index): try HookLedger.changeRole(after: index - min(1, index), directory)
    case .demotion(let list, let index):
      try HookLedger.changeRole(
        after: nil, list: list, adding: trigger(.roleChanged, index, list), directory)
    }
  }
}

extension HookContext {
  /// Returns the cluster as a worker's hooks receive it.
  package func view(_ list: EndpointsAnswer) -> JSONValue {
    .object([
      ("node", ownSubject[0].document), ("controlPlane", .strings(list.servers.map(\.name))),
      ("endpoints", .strings(list.addresses)),
    ])
  }

  /// Returns the trigger for this node's departure.
  /// - Parameter index: the index of the event; nil if unknown.
  package func departure(
    _ hook: HookName, index: UInt64?, actor: String, how: String? = nil, before: JSONValue?
  ) -> HookTrigger {
    let data = [("node", JSONValue.string(id))] + (how.map { [("how", .string($0))] } ?? [])
    let event = JSONValue.object([
      ("actor", .string(actor)), ("data", .object(data)),
      ("index", index.map { .number($0) } ?? .null),
      ("type", .string(hook == .left ? "node.left" : "node.removed")),
    ])
    return trigger(hook, index: index, about: ownSubject, event: event, before: before, after: nil)
  }
}
