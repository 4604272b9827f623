import Basics
import NIOCore
import Testing

@testable import Transport

@Suite struct ProxyBackendTableTests {
  private let names = (1...3).map { HostPort("10.0.0.\($0)", 16443) }
  private let second = Duration.seconds(1)

  private func table() -> (table: BackendTable, ids: [BackendTable.ID]) {
    var table = BackendTable(seed: 7)
    let ids = table.setList(names).added
    return (table, ids)
  }

  @Test("connections spread evenly: of two servers the one with fewer is chosen")
  func spread() {
    var (table, ids) = table()
    for _ in 0..<300 { _ = table.take(except: []) }
    let counts = ids.compactMap { table[$0]?.connections }
    #expect(counts.allSatisfy { (90...110).contains($0) }, "\(counts)")
  }

  @Test("a server that has not passed a check gets clients only if no checked one is left")
  func unchecked() {
    var table = BackendTable(seed: 7, prefersChecked: true)
    let ids = table.setList(names).added
    func chosen(except tried: [BackendTable.ID] = []) -> Set<BackendTable.ID?> {
      Set((0..<60).map { _ in table.take(except: tried)?.id })
    }
    #expect(chosen() == Set(ids))
    table.checked(ids[1], failure: nil, began: Instant(nanoseconds: 1), at: Instant(nanoseconds: 2))
    #expect(chosen() == [ids[1]])
    #expect(chosen(except: [ids[1]]) == [ids[0], ids[2]])
    _ = table.failed(ids[1], why: "is dead", byCheck: false, at: Instant(nanoseconds: 3))
    #expect(chosen() == [ids[0], ids[2]])
  }

  @Test("failed servers are tried last, but they are tried")
  func order() {
    var (table, ids) = table()
    for id in ids.dropFirst() {
      let first = table.failed(id, why: "is dead", byCheck: false, at: .zero)
      let second = table.failed(id, why: "is dead", byCheck: false, at: Instant(nanoseconds: 1))
      #expect(first && !second, "only the first failure is a change")
    }
    for _ in 0..<20 {
      let taken = table.take(except: [])
      #expect(taken?.id == ids[0])
    }
    #expect(!table.hasHealthyBackend(except: [ids[0]]))
    let other = table.take(except: [ids[0]])
    #expect(other != nil && other?.id != ids[0])
    let none = table.take(except: ids)
    #expect(none == nil)
  }

  @Test("a server that recovers is used at once; one that keeps failing is avoided for longer")
  func penalty() {
    var (table, ids) = table()
    let id = ids[0]
    var now = Instant.zero + .seconds(100)
    var waits: [Duration] = []
    for _ in 0..<6 {
      _ = table.failed(id, why: "is dead", byCheck: true, at: now)
      var wait = Duration.zero
      while !table.answered(id, byCheck: true, at: now + wait) { wait += second / 2 }
      waits.append(wait)
      now += wait + second
    }
    #expect(waits == [0, 1, 2, 4, 8, 8].map { Duration.seconds($0) })
    now += .seconds(60)
    _ = table.failed(id, why: "is dead", byCheck: true, at: now)
    let isBack = table.answered(id, byCheck: true, at: now)
    #expect(isBack, "after a long healthy time there is no penalty")
  }

  @Test(
    "a new list keeps the state of servers that stay, and drops removed ones without connections")
  func list() {
    var (table, ids) = table()
    _ = table.failed(ids[0], why: "is dead", byCheck: false, at: .zero)
    let taken = table.take(except: [ids[2], ids[0]])
    let other = HostPort("10.0.0.9", 1)
    let change = table.setList([names[0], other, other])
    #expect(change.added.count == 1)
    #expect(change.removed == [ids[1], ids[2]])
    #expect(table[ids[0]]?.failure != nil)
    #expect(table[ids[2]] == nil)
    #expect(taken?.id == ids[1] && table[ids[1]]?.isListed == false)
    table.release(ids[1])
    #expect(table[ids[1]] == nil)
    let again = table.setList([names[1]])
    #expect(again.added != [ids[1]], "a server that is added again gets a new id")
  }
}

@Suite struct ProxyClientHelloTests {
  private let whole: [UInt8] = [22, 3, 1, 0, 5, 1, 0, 0, 1, 9]

  @Test("a ClientHello is recognised in any number of pieces, until more bytes follow")
  func pieces() {
    var hello = ClientHello()
    for (index, byte) in whole.enumerated() {
      #expect(!hello.isComplete)
      let isOne = hello.append([byte])
      #expect(isOne, "byte \(index)")
    }
    #expect(hello.isComplete)
    #expect(hello.bytes == whole)
    let isOne = hello.append([20])
    #expect(!isOne, "early data is not resent")
  }

  @Test(
    "anything but a ClientHello is never resent",
    arguments: [
      Array("GET / HTTP/1.1\r\n".utf8), [22, 2], [22, 3, 1, 0, 5, 2], [22, 3, 1, 0, 0],
      [22, 3, 1, 0x40, 1], [23, 3, 3, 0, 1, 0], [22, 3, 1, 0, 1, 1, 1],
    ])
  func others(bytes: [UInt8]) {
    var hello = ClientHello()
    let isOne = hello.append(bytes)
    #expect(!isOne)
  }

  @Test("nothing longer than a record is kept")
  func limit() {
    var hello = ClientHello()
    let begins = hello.append([22, 3, 1, 0x40, 0, 1])
    let isOne = hello.append([UInt8](repeating: 0, count: ClientHello.limit))
    #expect(begins && !isOne)
  }
}
