// Who waits for which changes.
//
// A watcher has a position instead of a queue: the next revision that it has not seen. While its
// client keeps up, it gets each change at once. When the client stops reading, the position stays,
// and the changes are read from the store later. So memory does not grow with slow clients.

/// One watch of a client.
package struct Watcher: Sendable {
  package typealias ID = UInt64

  package let id: ID
  package let keys: KeyRange
  /// The first revision that the client has not been sent.
  package var next: Revision
  /// Whether each change comes with the value before it.
  package let wantsPrevious: Bool
  package let omitsPuts: Bool
  package let omitsDeletions: Bool

  package init(
    id: ID, keys: KeyRange, from next: Revision, wantsPrevious: Bool = false,
    omitsPuts: Bool = false, omitsDeletions: Bool = false
  ) {
    self.id = id
    self.keys = keys
    self.next = next
    self.wantsPrevious = wantsPrevious
    self.omitsPuts = omitsPuts
    self.omitsDeletions = omitsDeletions
  }

  package func wants(_ fields: RecordFields) -> Bool {
    fields.isDeletion ? !omitsDeletions : !omitsPuts
  }
}

/// Finds the watchers of a key. The time does not grow with the number of watchers that do not want
/// it, except for those with a range that is not a prefix.
package struct WatcherIndex: Sendable {
  private var single: [Key: Set<Watcher.ID>] = [:]
  /// The watchers of prefixes, by length and prefix.
  private var prefixes: [Int: [Key: Set<Watcher.ID>]] = [:]
  private var others: [KeyRange: Set<Watcher.ID>] = [:]

  package init() {}

  package mutating func insert(_ id: Watcher.ID, _ keys: KeyRange) {
    if keys.isSingle {
      single[keys.start, default: []].insert(id)
    } else if keys.isPrefix {
      prefixes[keys.start.count, default: [:]][keys.start, default: []].insert(id)
    } else {
      others[keys, default: []].insert(id)
    }
  }

  package mutating func remove(_ id: Watcher.ID, _ keys: KeyRange) {
    if keys.isSingle {
      single[keys.start]?.remove(id)
      if single[keys.start]?.isEmpty == true { single[keys.start] = nil }
    } else if keys.isPrefix {
      let length = keys.start.count
      prefixes[length]?[keys.start]?.remove(id)
      if prefixes[length]?[keys.start]?.isEmpty == true { prefixes[length]?[keys.start] = nil }
      if prefixes[length]?.isEmpty == true { prefixes[length] = nil }
    } else {
      others[keys]?.remove(id)
      if others[keys]?.isEmpty == true { others[keys] = nil }
    }
  }

  /// Passes the watchers of a key to `body`.
  package func forEach(of key: Key, _ body: (Watcher.ID) -> Void) {
    single[key]?.forEach(body)
    for (length, watchers) in prefixes where length <= key.count {
      watchers[Array(key[..<length])]?.forEach(body)
    }
    for (keys, watchers) in others where keys.contains(key) { watchers.forEach(body) }
  }
}

extension KeyRange {
  fileprivate var isPrefix: Bool { !isSingle && self == .prefix(start) }
}
