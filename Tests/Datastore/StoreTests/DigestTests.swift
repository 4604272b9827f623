import Datastore
import Testing

/// The digest by which members compare their objects.
@Suite struct DigestTests {
  private func digest(_ operations: Datastore.Operation...) throws -> UInt64 {
    var store = try Store()
    _ = try store.apply(.grantLease(7, seconds: 60))
    for operation in operations { try store.apply(operation) }
    return store.digest
  }

  @Test("Stores that differ in a key, a value, a revision or a lease have different digests")
  func differences() throws {
    let digests = [
      try digest(), try digest(.put("a", "1")), try digest(.put("b", "1")),
      try digest(.put("a", "2")), try digest(.put("a1")), try digest(.put("a", "1", lease: 7)),
      try digest(.put("a", "1"), .put("a", "1")), try digest(.put("a", "1"), .put("b", "1")),
      try digest(.put("b", "1"), .put("a", "1")),
    ]
    #expect(Set(digests).count == digests.count)
  }

  @Test("Deleted and replaced values leave no trace")
  func noTrace() throws {
    #expect(try digest(.put("a", "1"), .delete("a")) == 0)
    #expect(try digest(.put("a", "1"), .put("a", "3")) == digest(.put("a", "2"), .put("a", "3")))
  }

  @Test("The digest stays the same in all releases, since their nodes compare it")
  func frozen() throws {
    #expect(
      try digest(.put("/registry/a", "more than eight bytes", lease: 7)) == 0x6ddc_0836_413a_43fa)
  }
}
