import Testing

@testable import Raft

/// Compares the log view with a plain array.
@Suite struct LogViewTests {
  private func view(_ store: Store, commit: Index = 0, applied: Index = 0) -> LogView {
    LogView(stable: store, commit: commit, applied: applied)
  }

  @Test("only the end of a long log is in memory, and reading it does not read the disk")
  func bounded() throws {
    let store = Store(Configuration(voters: [1]))
    var log = view(store)
    var backlog = ApplyBacklog(limit: 1 << 20)
    let payload = [UInt8](repeating: 7, count: 300)
    for round in 0..<1_000 {
      log.append(Array(repeating: Entry(payload: payload), count: 100), term: 1)
      let entries = log.takeWrites().entries
      store.update { $0.entries += entries }
      log.markDurable(through: log.lastIndex, term: 1)
      let isCommitted = log.commit(to: log.lastIndex)
      let due = try #require(backlog.due(applied: log.applied, available: log.committed))
      let committed = log.entries(from: due.lowerBound, to: due.upperBound, maxSize: backlog.room)
      backlog.record(committed ?? [], of: due)
      log.applied = log.lastIndex
      let released = backlog.complete(through: log.applied)
      #expect(isCommitted)
      #expect(committed?.count == 100, "round \(round)")
      #expect(released == 30_000)
      #expect(log.entries(from: log.lastIndex - 99, maxSize: .max)?.count == 100)
    }
    #expect(log.lastIndex == 100_000)
    #expect(log.tail.count <= 4_096 + 100)
    #expect(log.tail.payloadBytes <= 1 << 20 + 30_000)
    #expect(store.current.reads == 0)
    // Entries outside memory are still in the log.
    #expect(log.term(at: 1) == 1)
    #expect(log.entries(from: 1, to: 11, maxSize: .max)?.count == 10)
  }

  @Test("entries that are not durable stay in memory")
  func unconfirmedStays() {
    let store = Store(Configuration(voters: [1]))
    var log = view(store)
    for _ in 0..<100 {
      log.append(Array(repeating: Entry(payload: [1]), count: 100), term: 1)
      _ = log.takeWrites().entries
    }
    log.markDurable(through: 10, term: 1)
    #expect(log.durableIndex == 10)
    #expect(log.entries(from: 11, maxSize: .max)?.count == 9_990)
  }

  @Test("a read continues from the disk into memory, which hides outdated entries")
  func acrossDiskAndMemory() {
    let stored = (1...4).map { Entry(index: $0, term: 1) }
    let store = Store(Configuration(voters: [1]), entries: stored)
    var log = view(store)
    log.merge([Entry(index: 4, term: 2), Entry(index: 5, term: 2)])
    #expect(log.entries(from: 2, maxSize: .max)?.map(\.term) == [1, 1, 2, 2])
    #expect(log.entries(from: 2, maxSize: 3 * Entry.overhead)?.map(\.index) == [2, 3, 4])
    #expect(log.entries(from: 2, maxSize: 0)?.map(\.index) == [2])
    #expect(log.entries(from: 7, maxSize: .max) == [])
    // A disk that returns too little must not cause a gap.
    store.update { $0.entries.removeLast(2) }
    #expect(log.entries(from: 2, maxSize: .max)?.map(\.index) == [2])
    #expect(log.entries(from: 3, maxSize: .max) == nil)
    store.update {
      $0.baseIndex = 4
      $0.entries = []
    }
    #expect(log.entries(from: 4, maxSize: .max) == nil)
  }

  @Test("the host gets each entry once, unless it was replaced or confirmed before")
  func owedEntries() {
    var log = view(Store(Configuration(voters: [1])))
    log.append([Entry(), Entry(), Entry()], term: 1)
    #expect(log.takeWrites().entries.map(\.index) == [1, 2, 3])
    log.merge((2...4).map { Entry(index: $0, term: 2) })
    log.markDurable(through: 3, term: 1)
    #expect(log.durableIndex == 0)
    log.markDurable(through: 2, term: 2)
    #expect(log.takeWrites().entries.map(\.index) == [3, 4])
    #expect(!log.writes.owesHost)
  }

  @Test("a newer snapshot waits for its own confirmation")
  func supersededSnapshot() {
    let configuration = Configuration(voters: [1])
    var log = view(Store(configuration))
    for index: Index in [5, 9] {
      log.reset(to: Snapshot(index: index, term: 2, configuration: configuration))
      #expect(log.takeWrites().snapshot?.index == index)
      #expect(log.takeWrites().snapshot == nil)
    }
    log.markDurable(snapshot: 5)
    #expect(log.awaitsSnapshot)
    #expect((log.firstIndex, log.lastIndex, log.lastTerm) == (10, 9, 2))
    log.markDurable(snapshot: 9)
    #expect(!log.awaitsSnapshot)
  }

  @Test(
    "any sequence of appends, replacements and acks reads like an array",
    arguments: 0..<30 as Range<UInt64>)
  func model(seed: UInt64) {
    var random = SplitMix64(seed: seed)
    let store = Store(Configuration(voters: [1]))
    var log = view(store)
    var list: [Entry] = []
    var term: Term = 1
    var jobs: [[Entry]] = []
    for _ in 0..<300 {
      switch Int.random(in: 0..<5, using: &random) {
      case 0, 1:
        let size = Int.random(in: 0..<40, using: &random)
        let count = Int.random(in: 1...4, using: &random)
        let entry = Entry(payload: Array(repeating: 1, count: size))
        log.append(Array(repeating: entry, count: count), term: term)
        for _ in 0..<count {
          list.append(
            Entry(
              index: Index(list.count + 1), term: term, payload: Array(repeating: 1, count: size)))
        }
      case 2:
        term += 1
        let start = Int.random(in: 0...list.count, using: &random)
        guard Index(start) >= log.committed else { continue }
        let entry = Entry(index: Index(start + 1), term: term, payload: [2])
        list.removeLast(list.count - start)
        list.append(entry)
        log.replace(from: [entry])
      case 3:
        let entries = log.takeWrites().entries
        if !entries.isEmpty { jobs.append(entries) }
      default:
        while let job = jobs.first, let first = job.first {
          jobs.removeFirst()
          store.update { content in
            content.entries.removeLast(content.entries.count - Int(first.index - 1))
            content.entries += job
          }
          let last = job[job.count - 1]
          if jobs.isEmpty { log.markDurable(through: last.index, term: last.term) }
        }
      }
      #expect(log.lastIndex == Index(list.count))
      let from = Index.random(in: 1...Index(list.count + 1), using: &random)
      let size = Int.random(in: 1...200, using: &random)
      let read = log.entries(from: from, maxSize: size)
      var expected: [Entry] = []
      var sum = 0
      for entry in list[Int(from - 1)...] {
        sum += entry.payload.count + Entry.overhead
        if sum > size, !expected.isEmpty { break }
        expected.append(entry)
      }
      #expect(read == expected)
      #expect(log.term(at: from) == (from > list.count ? nil : list[Int(from - 1)].term))
    }
  }

  @Test("the window of messages in flight counts like an array", arguments: 0..<10 as Range<UInt64>)
  func appendWindow(seed: UInt64) {
    var random = SplitMix64(seed: seed)
    var options = Machine.Options(id: 1, seed: seed)
    options.maxInflightMessages = 5
    options.maxInflightBytes = 100
    var window = AppendWindow()
    var list: [(Index, Int)] = []
    var next: Index = 1
    for _ in 0..<500 {
      if !window.isFull(under: options), Bool.random(using: &random) {
        let bytes = Int.random(in: 0...40, using: &random)
        let entry = Entry(index: next, payload: Array(repeating: 1, count: bytes))
        window.record([entry], under: options)
        list.append((next, bytes))
        next += Index.random(in: 1...3, using: &random)
      } else {
        let index = Index.random(in: 0...next, using: &random)
        window.acknowledge(through: index)
        list.removeAll { $0.0 <= index }
      }
      #expect(window.count == list.count)
      #expect(
        window.isFull(under: options) == (list.count >= 5 || list.reduce(0) { $0 + $1.1 } >= 100))
    }
  }
}
