import Datastore
import Testing

/// Creating, updating, deleting and reading keys, as Kubernetes does it.
@Suite struct StoreTests {
  var store: Store

  init() throws { store = try Store() }

  @Test("Each request that changes something raises the revision by one, and nothing else does")
  mutating func revisions() throws {
    #expect(store.revision == 1)
    let requests: [(StoreRequest, raises: Bool)] = [
      (.operation(.put("a")), true),
      (.operation(.put("a")), true),
      (.operation(.transaction([.put("b"), .put("c"), .delete("a")])), true),
      (.operation(.create("b")), false),
      (.operation(.delete("a")), false),
      (.operation(.read("b")), false),
      (.operation(.transaction([])), false),
      (.grantLease(7, seconds: 10), false),
      (.renewLease(7), false),
      (.revokeLease(7), false),
      (.compact(3), false),
      (.operation(.delete(DeleteRequest(keys: .all))), true),
    ]
    for (request, raises) in requests {
      let before = store.revision
      _ = try store.apply(request)
      #expect(store.revision == before + (raises ? 1 : 0), "\(request)")
    }
  }

  @Test("A create fails on an existing key, and begins at version 1 after a deletion")
  mutating func create() throws {
    #expect(try store.run(.create("a", "1")) == Outcome(succeeded: true))
    #expect(
      try store.run(.create("a", "2")) == Outcome(succeeded: false, records: ["a=1 2/2/1"]))
    try store.apply(.put("a", "3"))
    #expect(try store.read(.key("a")) == ["a=3 2/3/2"])
    try store.apply(.delete("a"))
    #expect(try store.run(.create("a", "4")) == Outcome(succeeded: true))
    #expect(try store.read(.key("a")) == ["a=4 5/5/1"])
  }

  @Test("An update or a deletion of an absent key fails with an empty answer")
  mutating func absent() throws {
    #expect(try store.run(.update("a", since: 2, "1")) == Outcome(succeeded: false))
    #expect(try store.run(.delete("a", since: 2)) == Outcome(succeeded: false))
    #expect(store.revision == 1)
  }

  @Test("An empty value is a value")
  mutating func emptyValue() throws {
    try store.apply(.put("a"))
    #expect(try store.read(.key("a")) == ["a= 2/2/1"])
    #expect(try store.run(.create("a", "1")).succeeded == false)
    #expect(try store.run(.update("a", since: 2, "")).succeeded)
    #expect(try store.read(.key("a")) == ["a= 2/3/2"])
    #expect(try store.run(.delete("a", since: 3)).succeeded)
    #expect(try store.read(.key("a")) == [])
  }

  @Test("Of several changes to one version of a key, only the first succeeds")
  mutating func conflict() throws {
    try store.apply(.put("a", "0"))
    #expect(try store.run(.update("a", since: 2, "1")).succeeded)
    let current = Outcome(succeeded: false, records: ["a=1 2/3/2"])
    #expect(try store.run(.update("a", since: 2, "2")) == current)
    #expect(try store.run(.delete("a", since: 2)) == current)
  }

  @Test("A get is exact, and a prefix is plain bytes")
  mutating func exactKeys() throws {
    for name in ["a", "a/", "a/_", "a/_b", "a/%", "a/xb", "a0", "A/_"] {
      try store.apply(.put(name))
    }
    func names(_ range: KeyRange) throws -> [String] {
      try store.read(range).map { String($0.prefix { $0 != "=" }) }
    }
    #expect(try names(.key("a")) == ["a"])
    #expect(try names(.key("a/_")) == ["a/_"])
    #expect(try names(.key("a/x")) == [])
    #expect(try names(.prefix("a/")) == ["a/", "a/%", "a/_", "a/_b", "a/xb"])
    #expect(try names(.prefix("a/_")) == ["a/_", "a/_b"])
    #expect(try names(.prefix("")) == ["A/_", "a", "a/", "a/%", "a/_", "a/_b", "a/xb", "a0"])
  }

  @Test("A prefix that ends in bytes of 255 has all its keys")
  mutating func lastPrefix() throws {
    let keys: [Key] = [
      [1], [1, 254], [1, 255], [1, 255, 0], [1, 255, 255, 9], [2], [255, 255],
    ]
    for key in keys { try store.apply(.put(PutRequest(key: key))) }
    func found(_ prefix: Key) throws -> [Key] {
      var found: [Key] = []
      _ = try store.range(RangeRequest(keys: .prefix(prefix))) { _, key, _ in
        found.append(key.array)
      }
      return found
    }
    #expect(try found([1, 255]) == [[1, 255], [1, 255, 0], [1, 255, 255, 9]])
    #expect(try found([255]) == [[255, 255]])
    #expect(try found([255, 255]) == [[255, 255]])
  }

  @Test("Changes come in order, each with the value that it replaced")
  mutating func changes() throws {
    try store.apply(.create("a", "1"))
    try store.apply(.put("a", "2"))
    try store.apply(.transaction([.put("b", "3"), .delete("a")]))
    try store.apply(.create("a", "4"))
    let all = [
      "a=1 2/2/1", "a=2 2/3/2 after a=1 2/2/1", "b=3 4/4/1", "a deleted 4 after a=2 2/3/2",
      "a=4 5/5/1",
    ]
    #expect(try store.changes(from: 1) == all)
    #expect(try store.changes(from: 4) == Array(all[2...]))
    #expect(try store.changes(from: 6) == [])
  }

  @Test("Of several API servers, one is elected to compact, and the others learn what it wrote")
  mutating func compactorElection() throws {
    func elect(_ version: Int64, _ value: String) -> Datastore.Operation {
      .transaction(
        if: [Comparison(keys: .key("compact_rev_key"), .equal, .version(version))],
        [.put("compact_rev_key", value)], else: [.read("compact_rev_key")])
    }
    #expect(try store.run(elect(0, "1")).succeeded)
    let winner = Outcome(succeeded: false, records: ["compact_rev_key=1 2/2/1"])
    #expect(try store.run(elect(0, "1")) == winner)
    #expect(try store.run(elect(1, "2")).succeeded)
  }

  @Test("Values of 1 MiB and lists of 12 MiB come back as they were written")
  mutating func largeValues() throws {
    for number in 0..<12 as Range<UInt8> {
      var request = PutRequest(key: [1, number])
      request.value = [UInt8](repeating: number, count: 1 << 20)[...]
      try store.apply(.put(request))
    }
    var writer = ProtobufWriter()
    _ = try store.range(RangeRequest(keys: .all)) { writer.addRecord(2, $0, $1, $2) }
    var reader = ProtobufReader(writer.bytes[...])
    for number in 0..<12 as Range<UInt8> {
      let record = try SentRecord(try #require(try reader.next()).value.bytes)
      #expect(record.key == [1, number])
      #expect(record.value.count == 1 << 20 && record.value.allSatisfy { $0 == number })
    }
    #expect(try reader.next() == nil)
  }
}
