import Datastore
import DatastoreServer
import TestSupport
import Testing

/// A store that becomes a copy of another one.
@Suite struct LoadTests {
  /// A store with rewritten, deleted and leased keys, and two keys of one revision.
  static func source() throws -> Store {
    var store = try Store()
    _ = try store.apply(.grantLease(7, seconds: 60))
    for name in ["a", "b", "c", "d"] { try store.apply(.put(name, "1")) }
    try store.apply(.put("a", "2"))
    try store.apply(.delete("b"))
    try store.apply(.transaction([.put("y", "3"), .put("x", "3")]))
    try store.apply(.put("c", "4", lease: 7))
    try store.apply(.delete("d"))
    return store
  }

  /// Returns the parts of a copy, each with the records of one revision.
  static func parts(
    of store: Store, copy: UInt64 = 1, replacing: Bool = false
  ) throws -> [LoadRequest] {
    var parts: [LoadRequest] = []
    var request = RangeRequest(keys: .all)
    request.order = .init(.modified, isDescending: false)
    _ = try store.range(request) { fields, key, value in
      if parts.last?.records.last?.id.revision != fields.id.revision {
        parts.append(LoadRequest(copy: copy))
      }
      parts[parts.count - 1].records.append(
        Record(fields: fields, key: key.array, value: value.array[...]))
    }
    parts[0].isFirst = true
    parts[0].replacesKeys = replacing
    parts[0].leases = store.leases.map { .init(id: $0, seconds: $1.terms.seconds) }
    var end = LoadRequest(copy: copy)
    end.revision = store.revision
    return parts + [end]
  }

  /// Sends a part through its logged form.
  static func load(_ part: LoadRequest, into store: inout Store) throws -> StoreResult {
    try store.apply(StoreRequest(.load, part.encoded()[...]))
  }

  @Test("No numbers in a part end a node, when it is applied or at the next write")
  func extremeNumbers() throws {
    let numbers: [UInt64] = [0, 1, 2, 1 << 62, (1 << 63) - 1, 1 << 63, .max]
    var applied = 0
    for (created, modified, version) in numbers.flatMap({ created in
      numbers.flatMap { modified in numbers.map { (created, modified, $0) } }
    }) {
      var part = ProtobufWriter()
      part.add(1, 7 as UInt64)
      part.add(2, true)
      part.addMessage(5) {
        $0.add(1, "k")
        for (field, number) in [(2, created), (3, modified), (4, version)] as [(UInt64, UInt64)] {
          $0.add(field, number)
        }
      }
      part.add(6, modified)
      guard let request = try? StoreRequest(.load, part.bytes[...]) else { continue }
      var store = try Store()
      #expect(try store.apply(request) == .loaded)
      try store.apply(.put("k", "v"))
      #expect(store.keyCount == 1)
      applied += 1
    }
    #expect(applied == 70)
  }

  @Test("A copy has the records, revisions and leases of its source, and goes on after them")
  func isEqual() throws {
    var source = try Self.source()
    var copy = try Store()
    for part in try Self.parts(of: source) {
      #expect(try Self.load(part, into: &copy) == .loaded)
    }
    #expect(try copy.read(.all) == source.read(.all))
    #expect(copy.revision == source.revision && copy.compacted == source.revision)
    #expect(copy.keyCount == source.keyCount)
    #expect(throws: StoreRefusal.compacted) { try copy.read(.all, at: source.revision - 1) }
    for request in [.revokeLease(7), .operation(.put("a", "5"))] as [StoreRequest] {
      #expect(try copy.apply(request) == source.apply(request))
    }
    #expect(try copy.read(.all) == source.read(.all))
    #expect(copy.revision == source.revision)
  }

  @Test("Until a copy is complete, clients are refused, and another copy can replace it")
  func isRefused() throws {
    let source = try Self.source()
    let parts = try Self.parts(of: source)
    let others = try Self.parts(of: source, copy: 2)
    var store = try Store()
    for part in parts.dropLast() { _ = try Self.load(part, into: &store) }
    #expect(throws: StoreRefusal.loading) { try store.read(.all) }
    let requests: [StoreRequest] = [
      .operation(.put("a")), .operation(.read("a")), .compact(3), .grantLease(8, seconds: 9),
      .renewLease(7), .revokeLease(7),
    ]
    for request in requests { #expect(try store.apply(request) == .refused(.loading)) }
    // Each part may arrive twice.
    for part in others.dropLast() {
      #expect(try Self.load(part, into: &store) == .loaded)
      #expect(try Self.load(part, into: &store) == .loaded)
    }
    #expect(try Self.load(parts[1], into: &store) == .refused(.wrongPart))
    #expect(try Self.load(others[others.count - 1], into: &store) == .loaded)
    #expect(try store.read(.all) == source.read(.all))
  }

  @Test("A store with keys takes a copy only if it may replace them, and its revision never falls")
  func neverGoesBack() throws {
    let source = try Self.source()
    var store = try Store()
    for _ in 0..<20 { try store.apply(.put("z")) }
    let before = store.revision
    #expect(try Self.load(try Self.parts(of: source)[0], into: &store) == .refused(.hasKeys))
    #expect(try store.read(.all).count == 1)
    for part in try Self.parts(of: source, replacing: true) {
      #expect(try Self.load(part, into: &store) == .loaded)
    }
    #expect(try store.read(.all) == source.read(.all))
    // A client that knows the old keys has to read everything again.
    #expect(store.revision > before && store.compacted > before)
  }

  @Test("A copy replaces what the disk has, also if a flush was under way when it began")
  func disk() throws {
    let directory = try ScratchDirectory()
    let source = try Self.source()
    let parts = try Self.parts(of: source, replacing: true)
    do {
      let disk = try RecordStore(directory: directory.path)
      defer { disk.close() }
      var store = try Store(disk: disk)
      func flush(_ store: inout Store, meanwhile: (inout Store) throws -> Void = { _ in }) throws {
        let flush = store.takeFlush()
        try meanwhile(&store)
        try disk.write(flush, position: [1])
        store.flushed(flush)
        while try disk.clean() {}
      }
      for name in ["a", "m", "z"] { try store.apply(.put(name, "old")) }
      try flush(&store)
      for name in ["n", "z"] { try store.apply(.put(name, "old")) }
      try flush(&store) { _ = try Self.load(parts[0], into: &$0) }
      for part in parts.dropFirst() {
        try flush(&store)
        _ = try Self.load(part, into: &store)
      }
      #expect(try store.read(.all) == source.read(.all))
      try flush(&store)
      #expect(try store.read(.all) == source.read(.all))
    }
    let disk = try RecordStore(directory: directory.path)
    defer { disk.close() }
    let restored = try #require(try disk.restored())
    let store = try Store(disk: disk, summary: restored.summary)
    #expect(try store.read(.all) == source.read(.all))
    #expect(store.revision == source.revision && store.leases.keys.sorted() == [7])
  }
}
