import Datastore
import Testing

@Suite struct TransactionTests {
  var store: Store

  init() throws {
    store = try Store()
    try store.apply(.put("a", "1"))
    try store.apply(.put("b", "2"))
  }

  @Test("Operations are carried out in order, in one revision, and see what came before")
  mutating func inOrder() throws {
    let outcome = try store.run(
      .transaction([
        .read("c"), .put("c", "3"), .read("c"), .delete("a"), .read("a"), .put("b", "4"),
        .read("b"),
      ]))
    #expect(outcome == Outcome(succeeded: true, records: ["c=3 4/4/1", "b=4 3/4/2"]))
    #expect(store.revision == 4)
    #expect(try store.read(.all, at: 3) == ["a=1 2/2/1", "b=2 3/3/1"])
  }

  @Test("A refused transaction changes nothing, wherever the impossible operation is")
  mutating func refused() throws {
    var future = RangeRequest(keys: .key("a"))
    future.revision = 4
    var old = future
    old.revision = 1
    var keeping = PutRequest(key: key("c"))
    keeping.keepsValue = true
    _ = try store.apply(.compact(2))
    let impossible: [(Datastore.Operation, StoreRefusal)] = [
      (.range(future), .futureRevision), (.range(old), .compacted), (.put(keeping), .keyNotFound),
      (.put("c", lease: 9), .leaseNotFound),
    ]
    for (operation, refusal) in impossible {
      for request in [
        .transaction([.put("a", "9"), operation]),
        .transaction([.put("a", "9"), .transaction([operation])]),
      ] as [Datastore.Operation] {
        #expect(try store.apply(request) == .refused(refusal))
        #expect(store.revision == 3)
        #expect(try store.read(.all) == ["a=1 2/2/1", "b=2 3/3/1"])
      }
      // The other branch does not matter.
      #expect(try store.run(.transaction([], else: [operation])).succeeded)
      #expect(
        try store.run(.transaction([.transaction([], else: [operation])])).succeeded)
    }
  }

  @Test("All conditions, also those of nested transactions, are about the state before the request")
  mutating func nested() throws {
    let inner = Datastore.Operation.transaction(
      if: [.modified("c", 0), .modified("a", 2)], [.put("d", "new")], else: [.put("d", "late")])
    try store.apply(.transaction([.put("c"), .delete("a"), inner]))
    #expect(try store.read(.key("d")) == ["d=new 4/4/1"])
  }

  @Test("A put can keep the key's value or lease")
  mutating func keeps() throws {
    _ = try store.apply(.grantLease(7, seconds: 10))
    var request = PutRequest(key: key("a"))
    request.keepsValue = true
    request.lease = 7
    try store.apply(.put(request))
    #expect(try store.read(.key("a")) == ["a=1 2/4/2 lease 7"])
    request = PutRequest(key: key("a"))
    request.keepsLease = true
    request.value = [65]
    request.returnsPrevious = true
    guard case .operation(.put(let previous)) = try store.apply(.put(request)) else {
      Issue.record("the put was refused")
      return
    }
    #expect(previous?.text == "a=1 2/4/2 lease 7")
    #expect(try store.read(.key("a")) == ["a=A 2/5/3 lease 7"])
    _ = try store.apply(.revokeLease(7))
    #expect(try store.read(.key("a")) == [])
  }

  @Test("A deletion returns how many keys it deleted, and their values if asked")
  mutating func deletion() throws {
    var request = DeleteRequest(keys: .all)
    request.returnsPrevious = true
    guard case .operation(.delete(let count, let previous)) = try store.apply(.delete(request))
    else {
      Issue.record("the deletion was refused")
      return
    }
    #expect(count == 2)
    #expect(previous.map(\.text) == ["a=1 2/2/1", "b=2 3/3/1"])
    #expect(try store.apply(.delete(request)) == .operation(.delete(count: 0, previous: [])))
  }

  /// Comparisons with a=1 2/2/1 and b=2 3/3/1.
  static let comparisons: [(Comparison, Bool)] = [
    (Comparison(keys: .key("a"), .equal, .value([49])), true),
    (Comparison(keys: .key("a"), .less, .value([49, 0])), true),
    (Comparison(keys: .key("a"), .greater, .value([])), true),
    (Comparison(keys: .key("a"), .equal, .version(1)), true),
    (Comparison(keys: .key("b"), .greater, .created(2)), true),
    (Comparison(keys: .key("b"), .notEqual, .modified(3)), false),
    (Comparison(keys: .key("b"), .less, .lease(1)), true),
    (Comparison(keys: .all, .less, .modified(4)), true),
    (Comparison(keys: .all, .less, .modified(3)), false),
    (Comparison(keys: .all, .greater, .version(0)), true),
    (Comparison(keys: .key("c"), .equal, .version(0)), true),
    (Comparison(keys: .key("c"), .equal, .created(0)), true),
    (Comparison(keys: .key("c"), .less, .modified(1)), true),
    (Comparison(keys: .key("c"), .equal, .value([])), false),
    (Comparison(keys: .key("c"), .notEqual, .value([1])), false),
  ]

  @Test(
    "A condition holds if it holds for each key; absent keys have zeros and no value",
    arguments: comparisons)
  mutating func conditions(comparison: Comparison, holds: Bool) throws {
    #expect(try store.run(.transaction(if: [comparison], [])).succeeded == holds)
    // All conditions must hold.
    let others = [Comparison.modified("a", 2), comparison, .modified("b", 3)]
    #expect(try store.run(.transaction(if: others, [])).succeeded == holds)
  }
}
