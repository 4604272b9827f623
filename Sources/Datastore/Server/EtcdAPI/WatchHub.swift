// Sends changes to those who watch them.
//
// A watch is live while its client keeps up: it then gets each change as soon as it is applied. The
// others read the changes from the store, from their position on, until they have caught up. So a
// slow client costs no memory, and no client misses or repeats a revision.

import Basics
import Datastore
import NIOCore

final class WatchHub {
  let backend: any EtcdBackend
  private let progressInterval: Duration
  private var watches: [Watcher.ID: Watch] = [:]
  private var live = WatcherIndex()
  private var behind = WatcherIndex()
  private var behindIDs: Set<Watcher.ID> = []
  private var streams: [ObjectIdentifier: WatchStream] = [:]
  /// Live watches have got everything up to this revision.
  private(set) var published: Revision?
  /// One deletion can remove gigabytes. A watch that would get more bytes of their old values ends
  /// as after a compaction, and its client reads the remaining keys instead.
  var maxDeletedBytes = 64 << 20
  private var lastID: Watcher.ID = 0
  private var now = Instant.zero
  private var loop: (any EventLoop)?
  private var willCatchUp = false
  /// Whether a client may still wait for the answer to its progress request.
  var isProgressOwed = false

  /// A client that has not read so many bytes gets no further changes for now.
  private static let maxUnsent = 1 << 20
  /// The limits of one step of catching up, so that other clients need not wait long.
  private static let step = (records: 2_000, bytes: 1 << 20)
  /// How long the leader may be away before the calls that need one end.
  private static let leaderGracePeriod = Duration.seconds(3)

  init(backend: any EtcdBackend, progressInterval: Duration) {
    self.backend = backend
    self.progressInterval = progressInterval
  }

  /// One watch, and the call that it belongs to.
  final class Watch {
    var watcher: Watcher
    let number: Int64
    let wantsProgress: Bool
    let wantsFragments: Bool
    unowned let stream: WatchStream
    var lastSent: Instant

    init(
      _ watcher: Watcher, number: Int64, wantsProgress: Bool, wantsFragments: Bool,
      stream: WatchStream, at now: Instant
    ) {
      self.watcher = watcher
      self.number = number
      self.wantsProgress = wantsProgress
      self.wantsFragments = wantsFragments
      self.stream = stream
      lastSent = now
    }
  }

  func begin(_ call: GRPCCall, on loop: any EventLoop) {
    self.loop = loop
    if isLoading { return call.finish(.loading) }
    let stream = WatchStream(call: call, hub: self)
    streams[ObjectIdentifier(call)] = stream
    // The watches go on after the client's last message.
    call.willAnswer()
    call.onMessage = { [stream] message in
      do {
        try stream.receive(message)
      } catch {
        call.finish((error as? GRPCStatus) ?? GRPCStatus(3, "\(error)"))
      }
    }
    call.onDrained = { [unowned self] in catchUpSoon() }
    call.onEnd = { [unowned self, stream, key = ObjectIdentifier(call)] in
      for watch in stream.watches.values { remove(watch) }
      stream.watches = [:]
      streams[key] = nil
    }
  }

  func add(
    _ watcher: (Watcher.ID) -> Watcher, number: Int64, wantsProgress: Bool,
    wantsFragments: Bool, stream: WatchStream
  ) -> Watch {
    lastID += 1
    let watch = Watch(
      watcher(lastID), number: number, wantsProgress: wantsProgress,
      wantsFragments: wantsFragments, stream: stream, at: now)
    watches[lastID] = watch
    if watch.watcher.next > publishedRevision {
      live.insert(lastID, watch.watcher.keys)
    } else {
      fallBehind(watch, from: watch.watcher.next)
    }
    return watch
  }

  func remove(_ watch: Watch) {
    let id = watch.watcher.id
    guard watches.removeValue(forKey: id) != nil else { return }
    if behindIDs.remove(id) != nil {
      behind.remove(id, watch.watcher.keys)
    } else {
      live.remove(id, watch.watcher.keys)
    }
  }

  var count: Int { watches.count }

  /// Whether the watch has got everything that is published.
  private func isLive(_ watch: Watch) -> Bool { !behindIDs.contains(watch.watcher.id) }

  /// Whether the watch may be told the published revision as its progress. Its client resumes after
  /// that revision, which must not lie before the watch's start.
  func isCurrent(_ watch: Watch) -> Bool {
    isLive(watch) && watch.watcher.next <= publishedRevision + 1
  }

  /// Whether the leader has been away for longer than an election takes.
  var lacksLeader: Bool { backend.timeWithoutLeader > Self.leaderGracePeriod }

  var publishedRevision: Revision {
    if published == nil { published = backend.header.revision }
    return published ?? 1
  }

  /// What each answer begins with. A client may resume after its revision, so it is the newest one
  /// that live watches have got, not the newest that is applied.
  var header: ResponseHeader {
    var header = backend.header
    header.revision = publishedRevision
    return header
  }

  private var isLoading: Bool { (try? backend.withStore { $0.isLoading }) ?? false }

  // MARK: Live watches

  /// Sends the changes since the last call to live watches.
  func publish() {
    let revision = backend.header.revision
    let before = publishedRevision
    guard revision != before else { return }
    published = revision
    if isLoading {
      // The copy replaces all objects that these clients know.
      for stream in streams.values { stream.call.finish(.loading) }
      return
    }
    guard !watches.isEmpty else { return answerOwedProgress() }
    let hasChanges = (try? backend.withStore { $0.hasChanges(from: before + 1) }) ?? false
    guard revision > before, hasChanges else {
      // The state was replaced by another node's, which may lack some of the changes.
      for watch in watches.values where isLive(watch) {
        live.remove(watch.watcher.id, watch.watcher.keys)
        fallBehind(watch, from: before + 1)
      }
      return
    }
    let batches = collect(from: before + 1, through: revision, isLive: true)
    for (id, batch) in batches.events {
      guard let watch = watches[id] else { continue }
      if watch.stream.call.unsent > Self.maxUnsent {
        live.remove(id, watch.watcher.keys)
        fallBehind(watch, from: before + 1)
      } else {
        send(batch, to: watch)
      }
    }
    answerOwedProgress()
  }

  private func answerOwedProgress() {
    guard isProgressOwed else { return }
    isProgressOwed = false
    for stream in streams.values { stream.answerProgress() }
  }

  private func fallBehind(_ watch: Watch, from revision: Revision) {
    watch.watcher.next = max(watch.watcher.next, revision)
    behindIDs.insert(watch.watcher.id)
    behind.insert(watch.watcher.id, watch.watcher.keys)
    catchUpSoon()
  }

  private func send(_ events: [[UInt8]], to watch: Watch) {
    watch.lastSent = now
    var rest = events[...]
    repeat {
      let part = watch.wantsFragments ? Self.fragment(of: rest) : rest
      rest = rest.dropFirst(part.count)
      var response = ProtobufWriter()
      response.reserveCapacity(part.reduce(64) { $0 + $1.count + 8 })
      response.add(header)
      response.add(2, watch.number)
      response.add(7, !rest.isEmpty)
      for event in part { response.addMessage(11, encoded: event[...]) }
      watch.stream.call.send(response.bytes)
    } while !rest.isEmpty
  }

  /// Returns the first events that fit into the size of a request, and at least one.
  private static func fragment(of events: ArraySlice<[UInt8]>) -> ArraySlice<[UInt8]> {
    var size = 64
    let fitting = events.prefix { event in
      size += event.count + 8
      return size <= EtcdService.maxRequestBytes
    }
    return events.prefix(max(1, fitting.count))
  }

  /// Returns the encoded events of each watch, which share their memory, and the last revision that
  /// was read.
  private func collect(
    from first: Revision, through last: Revision, isLive: Bool
  ) -> (events: [Watcher.ID: [[UInt8]]], through: Revision) {
    let (index, maxRecords) = isLive ? (live, Int.max) : (behind, Self.step.records)
    var events: [Watcher.ID: [[UInt8]]] = [:]
    var through = first - 1
    var records = 0
    var bytes = 0
    var deleted: [Watcher.ID: (revision: Revision, bytes: Int)] = [:]
    do {
      try backend.withStore { store in
        try store.forEachRecord(from: RecordID(first)) { fields, key, value in
          let revision = fields.id.revision
          guard revision <= last else { return false }
          if revision > through {
            // A revision is sent as a whole.
            if records >= maxRecords || !isLive && bytes > Self.step.bytes {
              return false
            }
            through = revision
          }
          records += 1
          let record = Record(fields: fields, key: key.array, value: value.array[...])
          var encoded = EncodedEvent(record)
          index.forEach(of: record.key) { id in
            guard let watcher = watches[id]?.watcher, watcher.next <= revision,
              watcher.wants(fields)
            else { return }
            let event = encoded.bytes(withPrevious: watcher.wantsPrevious) {
              // If the previous value cannot be read, the event is sent without it.
              try? store.value(before: fields, evenIfCompacted: isLive)
            }
            bytes += event.count
            events[id, default: []].append(event)
            guard fields.isDeletion, watcher.wantsPrevious, let watch = watches[id] else { return }
            if deleted[id]?.revision != revision { deleted[id] = (revision, 0) }
            deleted[id]?.bytes += event.count
            if deleted[id]?.bytes ?? 0 > maxDeletedBytes {
              events[id] = nil
              watch.stream.cancel(watch, compacted: revision + 1)
            }
          }
          return true
        }
      }
    } catch {
      backend.failed(error)
    }
    // Without any record left, everything was read.
    return (events, records < maxRecords && bytes <= Self.step.bytes ? last : through)
  }

  // MARK: Watches that are behind

  private func catchUpSoon() {
    guard !willCatchUp, !behindIDs.isEmpty, let loop else { return }
    willCatchUp = true
    loop.assumeIsolated().execute { [weak self] in
      self?.willCatchUp = false
      self?.catchUp()
    }
  }

  private func catchUp() {
    let revision = publishedRevision
    let (compacted, oldest): (Revision, Revision)
    do {
      (compacted, oldest) = try backend.withStore { ($0.compacted, try $0.oldestChange()) }
    } catch {
      // Without these revisions, a watch could skip compacted changes and not notice.
      return backend.failed(error)
    }
    var ready: [Watch] = []
    for id in behindIDs {
      guard let watch = watches[id], watch.stream.call.unsent <= Self.maxUnsent else { continue }
      if watch.watcher.next < oldest {
        watch.stream.cancel(watch, compacted: watch.watcher.next < compacted ? compacted : oldest)
      } else {
        ready.append(watch)
      }
    }
    // Watches that are ahead of the others wait for them.
    ready.sort { ($0.watcher.next, $0.watcher.id) < ($1.watcher.next, $1.watcher.id) }
    guard let first = ready.first?.watcher.next else { return }
    let (events, through) = collect(from: first, through: revision, isLive: false)
    var streams: [ObjectIdentifier: WatchStream] = [:]
    for watch in ready where watches[watch.watcher.id] != nil {
      let id = watch.watcher.id
      if let batch = events[id] {
        // Other watches of the same call may have sent enough for now.
        guard watch.stream.call.unsent <= Self.maxUnsent else { continue }
        send(batch, to: watch)
      }
      watch.watcher.next = max(watch.watcher.next, through + 1)
      guard through >= revision else { continue }
      behindIDs.remove(id)
      behind.remove(id, watch.watcher.keys)
      live.insert(id, watch.watcher.keys)
      streams[ObjectIdentifier(watch.stream)] = watch.stream
    }
    for stream in streams.values { stream.answerProgress() }
    if through < revision { catchUpSoon() }
  }

  // MARK: Time

  func tick(at now: Instant) {
    self.now = now
    if lacksLeader {
      for stream in streams.values where stream.call.needsLeader { stream.call.finish(.noLeader) }
    }
    for watch in watches.values
    where watch.wantsProgress && now >= watch.lastSent + progressInterval && isCurrent(watch) {
      send([], to: watch)
    }
  }
}

extension Store {
  /// Returns the first revision at which a watch can begin. A loaded copy may be compacted at a
  /// revision that has no records, although all objects changed with it.
  fileprivate func oldestChange() throws -> Revision {
    var first: Revision?
    try forEachRecord(from: RecordID(compacted)) { fields, _, _ in
      first = fields.id.revision
      return false
    }
    return compacted <= 1 || first == compacted ? compacted : compacted + 1
  }

  /// Whether all changes from a revision on can be read. A compaction removes none that are still
  /// in memory, but a loaded copy has replaced them.
  fileprivate func hasChanges(from revision: Revision) -> Bool {
    if revision >= compacted { return true }
    var copied = self
    let unflushed = copied.takeFlush()
    return !unflushed.replacesAll
      && unflushed.records.first?.id ?? RecordID(.max) <= RecordID(revision)
  }

  /// Returns the value that a key had before the revision of a change.
  fileprivate func value(before change: RecordFields, evenIfCompacted: Bool) throws -> Record? {
    var fields = change
    if evenIfCompacted { fields.id = RecordID(compacted + 1) }
    guard let record = try previous(of: fields) else { return nil }
    if record.id.revision < change.id.revision { return record }
    // One transaction has put the key and then deleted it.
    return try value(before: record.fields, evenIfCompacted: evenIfCompacted)
  }
}

/// An event in etcd's format, encoded once for all watches.
private struct EncodedEvent {
  private let record: Record
  private var plain: [UInt8]?
  private var full: [UInt8]?

  init(_ record: Record) { self.record = record }

  mutating func bytes(withPrevious: Bool, _ previous: () -> Record?) -> [UInt8] {
    if let known = withPrevious ? full : plain { return known }
    var writer = ProtobufWriter()
    writer.add(1, record.isDeletion)
    writer.addRecord(2, record)
    if withPrevious {
      if let previous = previous() { writer.addRecord(3, previous) }
      full = writer.bytes
    } else {
      plain = writer.bytes
    }
    return writer.bytes
  }
}
