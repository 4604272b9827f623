// The changes that a watch sends: the difference between the objects that its client has and the
// current ones.
//
// A watch has no queue. It keeps its position in the log and the objects that its client has. A
// slow client gets fewer intermediate states, but always a correct result.

package import Membership
import Projections
package import Replay

/// An event of a watch.
package struct KubernetesChange: Sendable {
  package enum Kind: String, Sendable {
    case added = "ADDED"
    case modified = "MODIFIED"
    case deleted = "DELETED"
  }
  package var kind: Kind
  package var object: KubernetesObject
}

/// The objects that the client of a watch has, of those that it selected.
package struct KubernetesWatchState: Sendable {
  let selection: KubernetesSelection
  private var objects: [String: KubernetesObject] = [:]

  /// Creates the state of a watch.
  /// - Parameter objects: the objects that the client has already.
  package init(_ selection: KubernetesSelection, _ objects: [KubernetesObject] = []) {
    self.selection = selection
    for object in objects where selection.matches(object) { self.objects[object.name] = object }
  }

  /// Returns the changes that give the client the current objects. Deletions come first.
  /// - Parameters:
  ///   - current: all objects of the kind.
  ///   - version: their resource version.
  package mutating func changes(to current: [KubernetesObject], at version: UInt64)
    -> [KubernetesChange]
  {
    let selected = current.filter(selection.matches)
    let names = Set(selected.map(\.name))
    let deleted = objects.keys.filter { !names.contains($0) }.sorted()
    return deleted.flatMap { changes(of: $0, to: nil, at: version) }
      + selected.flatMap { changes(of: $0.name, to: $0, at: version) }
  }

  /// Returns the changes that give the client the next state of an object; nil if it was deleted.
  mutating func changes(
    of name: String, to next: KubernetesObject?, at version: UInt64
  ) -> [KubernetesChange] {
    let next = next.flatMap { selection.matches($0) ? $0 : nil }
    let known = objects[name]
    objects[name] = next
    var changes: [KubernetesChange] = []
    if var known, known.uid != next?.uid {
      known.version = version
      changes.append(KubernetesChange(kind: .deleted, object: known))
    }
    if var next {
      next.version = version
      if known?.uid != next.uid {
        changes.append(KubernetesChange(kind: .added, object: next))
      } else if known?.hasSameContent(as: next) == false {
        changes.append(KubernetesChange(kind: .modified, object: next))
      }
    }
    return changes
  }
}

/// Turns events of the log into changes for a watch.
package struct KubernetesReplay {
  package private(set) var state: Cluster
  let kind: KubernetesKind
  /// The `readinessTime` of the version that the client has.
  private let readinessTime: UInt64

  /// Creates a replay.
  /// - Parameter state: the state that the client has.
  package init(_ state: Cluster, _ kind: KubernetesKind, _ change: UInt64 = 0) {
    self.state = state
    self.kind = kind
    self.readinessTime = change
  }

  /// Applies the next event, and returns the changes for the client.
  /// - Throws: `HistoryError` if it contradicts earlier events.
  package mutating func apply(
    _ recorded: RecordedEvent, _ sent: inout KubernetesWatchState
  ) throws(HistoryError) -> [KubernetesChange] {
    let ids = kind == .nodes ? recorded.envelope.event.nodes : []
    let oldNames = ids.map { state.node($0)?.name }
    if let problem = state.evolve(recorded) {
      throw HistoryError(index: problem.index, text: problem.description)
    }
    let version = KubernetesVersion(readinessTime: readinessTime, index: recorded.index).number
    guard kind != .nodes else {
      return zip(ids, oldNames).flatMap { id, oldName -> [KubernetesChange] in
        let member = state.node(id)
        guard let name = member?.name ?? oldName else { return [] }
        return sent.changes(
          of: name, to: member.map { KubernetesView.past($0, state) }, at: version)
      }
    }
    guard state.endpointIndex == recorded.index else { return [] }
    return sent.changes(
      to: KubernetesView.apiServerObjects(state).filter { $0.kind == kind }, at: version)
  }
}

extension KubernetesView {
  /// Returns the object of a member, with the readiness that follows from the log.
  static func past(_ member: Member, _ cluster: Cluster) -> KubernetesObject {
    var readiness = NodeReadiness()
    readiness.statuses[member.id] = NodeTable.status(member, isHere: false, observedHealth: nil)
    return node(member, cluster, readiness)
  }
}
