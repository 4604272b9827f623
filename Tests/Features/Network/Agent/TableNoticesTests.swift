import Testing

@testable import PodNetwork

struct TableNoticesTests {
  private func notice(_ table: String, generation: UInt8, family: UInt8 = 1) -> [UInt8] {
    let name = Array(table.utf8) + [0]
    let head = [UInt8(24 + name.count)] + [UInt8](repeating: 0, count: 15)
    let message = head + [family, 0, 0, generation, UInt8(4 + name.count), 0, 1, 0] + name
    return message + [UInt8](repeating: 0, count: -message.count & 3)
  }

  @Test("Each transaction on the table counts once, wherever its notices stand in a datagram")
  func transactions() {
    var notices = TableNotices(of: "muster")
    notices.add((notice("nat", generation: 1) + notice("muster", generation: 1))[...])
    notices.add(notice("muster", generation: 1)[...])
    notices.add(notice("muster", generation: 2)[...])
    #expect(notices.take().transactions == 2)
    #expect(notices.take().transactions == 0)
  }

  @Test("A table with a longer name or of another family is another table")
  func otherTables() {
    var notices = TableNotices(of: "muster")
    notices.add(notice("muster_policy", generation: 1)[...])
    notices.add(notice("muster", generation: 2, family: 2)[...])
    notices.add([UInt8](repeating: 0, count: 50)[...])
    #expect(notices.take().transactions == 0)
  }
}
