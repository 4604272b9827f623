import Membership
import Raft
import Testing

@testable import Datastore
@testable import UndoFeature

@Suite struct ShareTests {
  private var random = SplitMix64(seed: 1)

  private mutating func noise(_ count: Int) -> ArraySlice<UInt8> {
    (0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) }[...]
  }

  @Test("A busy object or namespace loses its own history, and no other", arguments: [1, 100])
  mutating func busy(names: Int) throws {
    var limit = try #require(ArchiveLimit("7d,16MiB"))
    limit.bytes = 128 << 10
    var store = try Store()
    let node = try Recorder()
    try store.set("configmaps/shop/ballast", noise(2000))
    try store.set("configmaps/team/quiet", object("quiet"))
    try node.addBase(of: store)
    let first = store.revision
    for round in 0..<100 {
      let path = "configmaps/team/\(round % names)"
      try store.set(path, noise(8000))
      try store.set(path, nil)
      try store.set("configmaps/shop/note", object("\(round)"))
      try node.record(store)
      let now = time(Int(store.revision))
      if node.writer.catalog.needsBase(within: limit, at: now) { try node.addBase(of: store) }
      _ = try node.writer.trimShares(toFit: limit.bytes)
      try node.writer.keep(only: node.writer.catalog.kept(within: limit, at: now))
    }
    let reader = try node.reader
    #expect(reader.catalog == node.writer.catalog && reader.catalog.size <= limit.bytes)
    #expect(reader.catalog.segments.count < 40)
    func isSpared(_ line: String) -> Bool {
      line.contains("/shop/") || names == 1 && line.contains("quiet")
    }
    for revision in stride(from: first, to: store.revision, by: 23) {
      #expect(
        try reader.content(at: revision).filter(isSpared)
          == store.content(at: revision).filter(isSpared))
    }
    #expect(try reader.content(at: store.revision - 11) == store.content(at: store.revision - 11))
    #expect(try ChangeQuery().run(on: reader).changes.count == 300)
  }

  @Test("A base from before a lower limit is soon followed by another")
  func lowerLimit() throws {
    let base = Extent(baseAt: .init(1, 1), time: time(0))
    let changes = Segment(base.next(through: 2, at: base.until), size: 2 << 20)
    let limit = try #require(ArchiveLimit("7d,16MiB"))
    let isDue = [5, 10].map {
      Catalog([Segment(base, size: $0 << 20), changes]).needsBase(within: limit, at: time(0))
    }
    #expect(isDue == [false, true])
  }

  @Test("A namespace that is too large for a base is left out alone, and named")
  mutating func large() throws {
    var store = try Store()
    let node = try Recorder()
    try store.set("configmaps/shop/a", noise(800))
    try store.set("secrets/plain/a", object("a"))
    try store.set("configmaps/team/a", noise(8000))
    let extent = Extent(baseAt: .init(1, store.revision), time: time(0))
    let fits = try node.writer.addPartialBase(extent, of: store, limit: 4000)
    try #require(fits)
    #expect(try node.writer.namespaces(missingIn: node.writer.catalog.segments[0]) == ["team"])
    #expect(try node.reader.content(at: store.revision).first == store.content().first)
  }
}
