import Raft
import Testing

@testable import Membership

@Suite("Ordered map")
struct OrderedMapTests {
  struct Item: Identifiable, Equatable, Sendable {
    var id: Int
    var value: Int
  }

  /// Returns a map whose elements are loaded on demand.
  private func unread(_ items: [Item], without missing: Set<Int> = []) -> OrderedMap<Item> {
    OrderedMap(
      unread: LazyElements(
        count: items.count, position: { id in items.lastIndex { $0.id == id } },
        read: { missing.contains($0) ? nil : items[$0] },
        readAll: { items.indices.map { missing.contains($0) ? nil : items[$0] } }))
  }

  @Test(
    "It behaves like an array that is searched, loaded on demand or not",
    arguments: 1...12 as ClosedRange<UInt64>)
  func model(seed: UInt64) {
    var random = SplitMix64(seed: seed)
    // With fewer than 3 kinds of changes nothing is removed, so that elements stay unread.
    for (count, kinds) in [(0, 4), (3, 4), (20, 4), (20, 2), (40, 8)] {
      let items = (0..<count).map { Item(id: $0 * 3, value: $0) }
      var registers = [OrderedMap(items), unread(items)]
      var model = items
      for step in 0..<60 {
        let id = Int.random(in: 0..<70, using: &random)
        let item = Item(id: id, value: step + 100)
        switch Int.random(in: 0..<kinds, using: &random) {
        case 0:
          if let place = model.firstIndex(where: { $0.id == id }) {
            model[place] = item
          } else {
            model.append(item)
          }
          for place in registers.indices { registers[place].append(item) }
        case 1:
          if let place = model.firstIndex(where: { $0.id == id }) { model[place].value = step }
          for place in registers.indices { registers[place].update(id) { $0.value = step } }
        case 2:
          model.removeAll { $0.id == id }
          for place in registers.indices { registers[place].remove(id) }
        default: break
        }
        for register in registers {
          #expect(register.all == model)
          let found = model.first { $0.id == id }
          #expect(register[id] == found && register.contains(id) == (found != nil))
          #expect(register.count == model.count)
          #expect(register.first == model.first && register.last == model.last)
          #expect(register.first { $0.id == id } == found)
        }
        #expect(registers[0] == registers[1])
      }
    }
  }

  @Test("Unreadable elements are left out")
  func unreadable() {
    let items = (0..<5).map { Item(id: $0, value: $0) }
    var register = unread(items, without: [1, 3])
    #expect(register.all.map(\.id) == [0, 2, 4])
    #expect(register[1] == nil && register[2]?.value == 2)
    register.update(1) { $0.value = 7 }
    register.update(2) { $0.value = 8 }
    #expect(register.all == [items[0], Item(id: 2, value: 8), items[4]])
    var again = register
    again.append(Item(id: 1, value: 5))
    #expect(again[1]?.value == 5 && again.all.map(\.id) == [0, 1, 2, 4], "it was appended again")
    register.append(Item(id: 9, value: 9))
    for _ in 0..<20 { register.update(4) { $0.value += 1 } }
    #expect(register.all.map(\.id) == [0, 2, 4, 9] && register[4]?.value == 24)
    register.remove(0)
    #expect(register[9]?.value == 9 && register[1] == nil)
  }

  @Test("It works as a queue of thousands of elements")
  func queue() {
    var register = OrderedMap<Item>()
    for id in 0..<5000 {
      register.append(Item(id: id, value: id))
      while register.count > id % 40 { register.remove(register.first!.id) }  // not empty
      #expect(register.last?.id == (register.count > 0 ? id : nil))
      #expect(register.all.map(\.id) == Array(id + 1 - register.count..<id + 1))
    }
  }

  @Test("Of several elements with one id, the last is kept at the position of the first")
  func doubles() {
    let register = OrderedMap([Item(id: 1, value: 1), Item(id: 2, value: 2), Item(id: 1, value: 3)])
    #expect(register.all == [Item(id: 1, value: 3), Item(id: 2, value: 2)])
  }
}
