import Datastore
import Raft
import Testing

/// Reading requests in the format of etcd's API.
@Suite struct RequestCodingTests {
  /// Returns the message of a transaction with each kind of condition and operation.
  private static func transaction(depth: Int = 1) -> [UInt8] {
    var writer = ProtobufWriter()
    writer.addMessage(1) { condition in
      condition.add(1, 3 as UInt64)
      condition.add(2, 2 as UInt64)
      condition.add(3, "a")
      condition.add(6, 5 as UInt64)
      condition.add(64, "b")
    }
    writer.addMessage(1) { condition in
      condition.add(2, 3 as UInt64)
      condition.add(3, "a")
      condition.add(7, "value")
    }
    writer.addMessage(2) { operation in
      operation.addMessage(2) { put in
        put.add(1, "a")
        put.add(2, "new")
        put.add(3, 7 as UInt64)
        put.add(4, true)
      }
    }
    writer.addMessage(2) { operation in
      operation.addMessage(3) { deletion in
        deletion.add(1, "b")
        deletion.add(2, "c")
      }
    }
    writer.addMessage(3) { operation in
      operation.addMessage(1) { range in
        range.add(1, "a")
        range.add(3, 10 as UInt64)
        range.add(4, 2 as UInt64)
        range.add(5, 2 as UInt64)
        range.add(6, 4 as UInt64)
        range.add(11, 9 as UInt64)
      }
    }
    if depth > 0 {
      let inner = transaction(depth: depth - 1)
      writer.addMessage(3) { $0.addMessage(4, encoded: inner[...]) }
    }
    return writer.bytes
  }

  private static func expected(depth: Int = 1) -> Transaction {
    var transaction = Transaction()
    transaction.conditions = [
      Comparison(keys: KeyRange(key("a"), end: key("b")), .notEqual, .modified(5)),
      Comparison(keys: .key("a"), .equal, .value(key("value")[...])),
    ]
    var put = PutRequest(key: key("a"))
    put.value = key("new")[...]
    put.lease = 7
    put.returnsPrevious = true
    let deletion = DeleteRequest(keys: KeyRange(key("b"), end: key("c")))
    transaction.success = [.put(put), .delete(deletion)]
    var range = RangeRequest(keys: .key("a"))
    range.limit = 10
    range.revision = 2
    range.modified = 0...9
    range.order = .init(.value, isDescending: true)
    transaction.failure = [.range(range)]
    if depth > 0 { transaction.failure.append(.transaction(expected(depth: depth - 1))) }
    return transaction
  }

  @Test("A transaction is read as it was written")
  func transactions() throws {
    #expect(
      try StoreRequest(.transaction, Self.transaction()[...])
        == .operation(.transaction(Self.expected())))
  }

  @Test("Deeply nested transactions are refused")
  func nesting() throws {
    #expect(throws: Never.self) { try Transaction(message: Self.transaction(depth: 15)[...]) }
    #expect(throws: MalformedMessage.self) {
      try Transaction(message: Self.transaction(depth: 16)[...])
    }
  }

  @Test("A range without a revision between its bounds finds nothing")
  func contradictoryBounds() throws {
    var writer = ProtobufWriter()
    writer.add(1, "a")
    writer.add(10, 5 as UInt64)
    writer.add(11, 4 as UInt64)
    var store = try Store()
    for _ in 0..<5 { try store.apply(.put("a")) }
    #expect(try store.list(RangeRequest(message: writer.bytes[...])).records == [])
  }

  @Test(
    "Mutated requests are refused or carried out, and never end the process",
    arguments: [1, 2] as [UInt64])
  func mutated(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    let original = Self.transaction()
    var store = try Store()
    var applied = 0
    for _ in 0..<5_000 {
      var bytes = original
      for _ in 0..<Int.random(in: 1...3, using: &random) {
        let place = Int.random(in: 0..<bytes.count, using: &random)
        switch Int.random(in: 0..<4, using: &random) {
        case 0: bytes[place] ^= 1 << UInt8.random(in: 0..<8, using: &random)
        case 1: bytes[place] = .random(in: 0...255, using: &random)
        case 2: bytes.remove(at: place)
        default: bytes.insert(.random(in: 0...255, using: &random), at: place)
        }
      }
      // The kinds from 8 on do not exist.
      let kind = RequestKind(rawValue: .random(in: 1...14, using: &random)) ?? .transaction
      do throws(MalformedMessage) {
        let request = try StoreRequest(kind, bytes[...])
        #expect(throws: Never.self) { try store.apply(request) }
        applied += 1
      } catch {
        #expect(!error.description.isEmpty)
      }
    }
    #expect(applied > 100)
  }
}
