import Basics
package import Platform
package import Rules
import Synchronization

/// A node's copy of the objects that its subscribers ask for. Each query has one watch, however
/// many subscribe to it, and costs nothing while its objects do not change.
package final class ObjectCache: Sendable {
  private struct Entry {
    /// Tells this watch from an earlier one for the same query, which may still be ending.
    let id: UInt64
    let task: Task<Void, Never>
    var subscribers: [ObjectIdentifier: VersionSignal] = [:]
    /// The last `ObjectList`; nil before the first.
    var list: (any Sendable)?
    /// Since when that list is not followed.
    var lostAt: Instant?
    /// When the list was last read whole.
    var listedAt = Instant.zero
    /// The last one, which may be over.
    var failure: (any Error)?
    /// Since when it fails although other watches work.
    var failsAloneSince: Instant?

    var isCurrent: Bool { list != nil && lostAt == nil }

    /// Returns whether the watch works, too, and not only the list before it.
    func isSteady(at now: Instant) -> Bool { isCurrent && now - listedAt > longestPause }
  }

  private static let firstPause = Duration.milliseconds(250)
  private static let longestPause = Duration.seconds(2)
  /// For this long, a watch may fail while others work. An API server that starts fills its caches
  /// one after another.
  private static let gracePeriod = Duration.seconds(20)

  package let client: KubernetesClient
  private let clock: any ServiceClock
  private let entries = Mutex<[AnyObjectQuery: Entry]>([:])

  package init(_ client: KubernetesClient, clock: any ServiceClock) {
    self.client = client
    self.clock = clock
  }

  // MARK: Reading

  /// The lists that are being followed. The others are not known.
  package var current: CachedObjects { objects(where: \.isCurrent) }

  /// Also those whose watch has failed, as they were then.
  package var lastKnown: CachedObjects { objects { _ in true } }

  /// Returns the lists that are being followed, or were so within some time.
  package func followed(within grace: Duration) -> CachedObjects {
    let now = clock.now
    return objects { entry in entry.lostAt.map { now - $0 < grace } ?? true }
  }

  private func objects(where counts: (Entry) -> Bool) -> CachedObjects {
    CachedObjects(entries.withLock { $0.compactMapValues { counts($0) ? $0.list : nil } })
  }

  /// Returns why one of these lists is not followed; nil if none has failed.
  package func failure(of queries: Set<AnyObjectQuery>) -> (any Error)? {
    let sorted = queries.sorted { $0.type.kind.name < $1.type.kind.name }
    let chosen = entries.withLock { entries in sorted.compactMap { entries[$0] } }
    return chosen.filter { !$0.isCurrent }.compactMap(\.failure).first
  }

  /// Returns why a list keeps failing although the API servers serve others; nil if it does not.
  package func lastingFailure(of query: AnyObjectQuery) -> (any Error)? {
    guard let entry = entries.withLock({ $0[query] }), let since = entry.failsAloneSince,
      clock.now - since >= Self.gracePeriod, !entry.isSteady(at: clock.now)
    else { return nil }
    return entry.failure
  }

  // MARK: Watching

  /// Raises a signal whenever one of these lists changes or fails, in place of its earlier queries.
  /// A subscriber that ends has to call this with none: a watch ends with its last subscriber.
  package func subscribe(_ signal: VersionSignal, to queries: Set<AnyObjectQuery>) {
    let subscriber = ObjectIdentifier(signal)
    var ended: [Task<Void, Never>] = []
    var hasNewQuery = false
    entries.withLock { entries in
      for query in queries where entries[query]?.subscribers[subscriber] == nil {
        entries[query, default: startWatch(query)].subscribers[subscriber] = signal
        hasNewQuery = true
      }
      for query in Set(entries.keys).subtracting(queries) {
        entries[query]?.subscribers[subscriber] = nil
        guard let entry = entries[query], entry.subscribers.isEmpty else { continue }
        entries[query] = nil
        ended.append(entry.task)
      }
    }
    for task in ended { task.cancel() }
    // A list that others watch may have changed since this subscriber read it.
    if hasNewQuery { signal.raise() }
  }

  private func startWatch(_ query: AnyObjectQuery) -> Entry {
    let id = Random.number()
    return Entry(id: id, task: Task { await watch(query.type, query, id: id) })
  }

  private func watch<Object: APIObject>(_: Object.Type, _ query: AnyObjectQuery, id: UInt64) async {
    let typed = ObjectQuery<Object>(query)
    var pause = Duration.zero
    repeat {
      let start = clock.now
      do {
        try await client.follow(typed, clock: clock) { list, isNews in
          change(query, id: id, tellsSubscribers: isNews) { entry in
            if !entry.isCurrent { entry.listedAt = clock.now }
            entry.list = list
            entry.lostAt = nil
          }
        }
      } catch {
        note(error, of: query, id: id)
      }
      let hasLasted = clock.now - start > Self.longestPause
      pause = hasLasted ? Self.firstPause : min(pause + Self.firstPause, Self.longestPause)
    } while await clock.sleep(pause)
  }

  private func note(_ failure: any Error, of query: AnyObjectQuery, id: UInt64) {
    let now = clock.now
    let othersWork = entries.withLock { $0.contains { $0.key != query && $0.value.isCurrent } }
    change(query, id: id) { entry in
      if entry.isSteady(at: now) { entry.failsAloneSince = nil }
      let since = entry.failsAloneSince ?? now
      entry.failure = failure
      entry.lostAt = entry.lostAt ?? now
      entry.failsAloneSince = othersWork ? since : nil
    }
  }

  private func change(
    _ query: AnyObjectQuery, id: UInt64, tellsSubscribers: Bool = true,
    _ edit: (inout Entry) -> Void
  ) {
    let subscribers = entries.withLock { entries -> [VersionSignal] in
      guard var entry = entries[query], entry.id == id else { return [] }
      edit(&entry)
      entries[query] = entry
      return tellsSubscribers ? Array(entry.subscribers.values) : []
    }
    for signal in subscribers { signal.raise() }
  }
}
