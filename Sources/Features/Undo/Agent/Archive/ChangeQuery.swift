package import Basics
import Membership

/// A question about the changes of objects.
package struct ChangeQuery: Sendable {
  /// The answer.
  package struct Matches: Sendable {
    /// The oldest first.
    package var changes: [ArchivedChange] = []
    /// Whether the limit has left out older ones.
    package var isCut: Bool = false
    /// The times in which further changes may have happened.
    package var gaps: [(from: Timestamp, until: Timestamp)] = []
    /// Nil for an empty archive.
    package var beginning: Timestamp?
  }

  /// Each of these is nil for all.
  package var resource: String?
  package var namespace: String?
  package var name: String?
  package var since: Timestamp?
  package var until: Timestamp?
  package var after: ArchivePosition?
  /// Whether it also asks for changes of a status, and for what Kubernetes derives.
  package var wantsAll: Bool = false
  package var hidesSecrets: Bool = false
  /// The number of the newest changes that are returned.
  package var limit: Int = .max

  package init() {}

  private var words: [SearchWord] {
    guard let resource else {
      return (wantsAll ? [] : [.notable]) + (namespace.map { [.namespace($0)] } ?? [])
    }
    return [name.map { .object(resource, $0) } ?? .resource(resource)]
  }

  private func matches(_ change: ObjectChange) -> Bool {
    guard wantsAll || (resource == nil ? change.isNotable : change.action != .status),
      name.map({ change.key.text.utf8.reversed().starts(with: $0.utf8.reversed()) }) != false,
      !(hidesSecrets && change.key.isSecret),
      (since ?? change.time) <= change.time, change.time <= (until ?? change.time)
    else { return false }
    let parts = change.key.parts
    // As with kubectl, a namespace means nothing for a kind that has none.
    let isInNamespace =
      [nil, parts.namespace].contains(namespace) || resource != nil && parts.namespace.isEmpty
    return isInNamespace && [nil, parts.resource].contains(resource)
      && [nil, parts.name].contains(name)
  }

  private func touches(from: Timestamp, until end: Timestamp) -> Bool {
    end >= since ?? end && from <= until ?? from
  }

  package func run(on archive: ArchiveReader) throws -> Matches {
    var found = Matches()
    let known = after ?? ArchivePosition(0, 0)
    try archive.forEachChange(with: words) { extent in
      extent.end > known && touches(from: extent.startTime, until: extent.endTime)
    } _: { row in
      guard row.position > known, matches(row.change) else { return true }
      found.isCut = found.changes.count >= limit
      if !found.isCut { found.changes.append(row) }
      return !found.isCut
    }
    found.changes.reverse()
    let runs = archive.catalog.runs
    let oldest = found.isCut ? found.changes.first?.change.time : nil
    for (earlier, later) in zip(runs, runs.dropFirst())
    where touches(from: earlier.endTime, until: later.startTime)
      && later.startTime >= oldest ?? later.startTime
    {
      found.gaps.append((earlier.endTime, later.startTime))
    }
    found.beginning = runs.first?.startTime
    return found
  }
}

extension ArchiveReader {
  /// Returns the object whose values take most of the newest changes, if that is a third or more.
  package func busiestObject() throws -> (key: ObjectKey, percent: Int)? {
    var sizes: [ObjectKey: Int] = [:]
    var count = 0
    try forEachChange(with: []) { row in
      sizes[row.change.key, default: 0] += row.range.count
      count += 1
      return count < 5000
    }
    let total = sizes.values.reduce(0, +)
    guard let (key, size) = sizes.max(by: { $0.value < $1.value }), 3 * size > total else {
      return nil
    }
    return (key, 100 * size / total)
  }
}
