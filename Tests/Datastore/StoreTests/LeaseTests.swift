import Datastore
import Testing

@Suite struct LeaseTests {
  var store: Store

  init() throws {
    store = try Store()
    _ = try store.apply(.grantLease(7, seconds: 10))
  }

  @Test("The end of a lease deletes its keys in one revision")
  mutating func revoked() throws {
    for name in ["c", "a", "b"] { try store.apply(.put(name, lease: 7)) }
    try store.apply(.put("d"))
    let lease = try #require(store.leases[7])
    #expect(try store.keys(of: lease) == [key("a"), key("b"), key("c")])
    #expect(try store.apply(.revokeLease(7)) == .lease(7, seconds: 10))
    #expect(store.revision == 6)
    #expect(
      try store.changes(from: 6) == [
        "a deleted 6 after a= 3/3/1 lease 7", "b deleted 6 after b= 4/4/1 lease 7",
        "c deleted 6 after c= 2/2/1 lease 7",
      ])
    #expect(try store.apply(.revokeLease(7)) == .refused(.leaseNotFound))
  }

  @Test("A key that was rewritten without the lease, or with another one, outlives it")
  mutating func detached() throws {
    _ = try store.apply(.grantLease(8, seconds: 10))
    for name in ["a", "b", "c"] { try store.apply(.put(name, lease: 7)) }
    try store.apply(.put("a", "new"))
    try store.apply(.put("b", "new", lease: 8))
    _ = try store.apply(.revokeLease(7))
    #expect(try store.read(.all) == ["a=new 2/5/2", "b=new 3/6/2 lease 8"])
    _ = try store.apply(.revokeLease(8))
    #expect(try store.read(.all) == ["a=new 2/5/2"])
  }

  @Test("A lease does not end if a renewal came first")
  mutating func renewed() throws {
    try store.apply(.put("a", lease: 7))
    #expect(try store.apply(.renewLease(7)) == .lease(7, seconds: 10))
    #expect(try store.apply(.revokeLease(7, renewals: 0)) == .refused(.leaseNotFound))
    #expect(try store.read(.all) == ["a= 2/2/1 lease 7"])
    #expect(try store.apply(.revokeLease(7, renewals: 1)) == .lease(7, seconds: 10))
    #expect(try store.read(.all) == [])
  }

  @Test("Requests with an unknown lease, or a lease that exists already, are refused")
  mutating func refused() throws {
    #expect(try store.apply(.put("a", lease: 8)) == .refused(.leaseNotFound))
    #expect(
      try store.apply(.transaction([.put("b"), .put("a", lease: 8)])) == .refused(.leaseNotFound))
    #expect(try store.apply(.renewLease(8)) == .refused(.leaseNotFound))
    #expect(try store.apply(.grantLease(7, seconds: 20)) == .refused(.leaseExists))
    #expect(store.revision == 1)
    #expect(store.leases[7]?.terms == LeaseLifetime(seconds: 10))
  }
}
