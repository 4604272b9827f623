import Datastore
import Testing

/// Reading several keys at once: pages, limits, counts, filters and sorting.
@Suite struct RangeTests {
  var store: Store

  /// Creates the keys a, b, c, d and e with the revisions 2 to 6, then changes d and b.
  init() throws {
    store = try Store()
    for (name, value) in [("a", "5"), ("b", "4"), ("c", "3"), ("d", "2"), ("e", "1")] {
      try store.apply(.put(name, value))
    }
    try store.apply(.put("d", "9"))
    try store.apply(.put("b", "8"))
  }

  @Test("Pages show one state, whatever is written between them")
  mutating func pages() throws {
    let revision = store.revision
    var request = RangeRequest(keys: .prefix(""))
    request.limit = 2
    var pages: [[String]] = []
    var counts: [Int] = []
    while true {
      let (records, summary) = try store.list(request)
      pages.append(records)
      counts.append(summary.count)
      guard summary.hasMore, let last = records.last?.utf8.first else { break }
      // Behind, at and before the next page's start.
      try store.apply(.transaction([.put("a0"), .put("b0"), .delete("c"), .put("d", "new")]))
      request.revision = revision
      request.keys = KeyRange([last, 0], end: [0])
    }
    #expect(
      pages == [["a=5 2/2/1", "b=8 3/8/2"], ["c=3 4/4/1", "d=9 5/7/2"], ["e=1 6/6/1"]])
    #expect(counts == [5, 3, 1], "a count has all keys from the start of the page on")
  }

  @Test("A range includes its start but not its end")
  func bounds() throws {
    func names(_ start: String, _ end: Key) throws -> String {
      try store.read(KeyRange(key(start), end: end)).compactMap(\.first).map(String.init).joined()
    }
    #expect(try names("b", key("d")) == "bc")
    #expect(try names("b", key("d0")) == "bcd")
    #expect(try names("b0", [0]) == "cde")
    #expect(try names("b", key("b")) == "")
    #expect(try names("d", key("b")) == "")
  }

  @Test("A count has no records, and ignores the limit")
  func counts() throws {
    var request = RangeRequest(keys: .all)
    request.limit = 2
    request.onlyCounts = true
    #expect(try store.list(request) == ([], RangeSummary(count: 5)))
    request.revision = 4
    #expect(try store.list(request) == ([], RangeSummary(count: 3)))
  }

  @Test("A limit that fits exactly leaves nothing out")
  func exactLimit() throws {
    var request = RangeRequest(keys: .all)
    request.limit = 5
    let summary = try store.list(request).summary
    #expect(summary == RangeSummary(count: 5, hasMore: false))
  }

  @Test("Filters select by the revisions that created and changed a key, before the limit applies")
  func filters() throws {
    #expect(try store.read(.all) { $0.modified = 7...Revision.max } == ["b=8 3/8/2", "d=9 5/7/2"])
    #expect(try store.read(.all) { $0.created = 4...5 } == ["c=3 4/4/1", "d=9 5/7/2"])
    #expect(
      try store.read(.all) {
        $0.created = 0...4
        $0.modified = 3...7
      } == ["c=3 4/4/1"])
    var request = RangeRequest(keys: .all)
    request.modified = 0...6
    request.limit = 2
    let (records, summary) = try store.list(request)
    #expect(records == ["a=5 2/2/1", "c=3 4/4/1"])
    #expect(summary == RangeSummary(count: 5, hasMore: true), "the count has the whole range")
  }

  @Test(
    "Records are sorted by any field, in both directions",
    arguments: [
      (.key, "abcde"), (.version, "acebd"), (.created, "abcde"), (.modified, "acedb"),
      (.value, "ecabd"),
    ] as [(RangeRequest.Field, String)])
  func sorting(field: RangeRequest.Field, names: String) throws {
    func read(isDescending: Bool) throws -> [Character] {
      try store.read(.all) { $0.order = .init(field, isDescending: isDescending) }
        .compactMap(\.first)
    }
    #expect(String(try read(isDescending: false)) == names)
    // Keys with equal versions keep their order.
    let reversed = field == .version ? "bdace" : String(names.reversed())
    #expect(String(try read(isDescending: true)) == reversed)
    let last = try store.read(.all) {
      $0.order = .init(field, isDescending: true)
      $0.limit = 1
    }
    #expect(last.compactMap(\.first) == [reversed.first])
  }
}
