import Basics
import Membership
import Testing

@testable import NodeKit

@Suite("Which address a node follows")
struct AddressHistoryTests {
  private static func address(_ text: String, _ interface: String) -> MachineAddress {
    guard let host = try? Host(parsing: text) else { preconditionFailure("address \(text)") }
    return MachineAddress(host: host, interface: interface)
  }

  private static let first = address("10.0.0.2", "eth0")
  private static let renumbered = address("192.168.0.2", "eth0")
  private static let second = address("10.1.0.2", "eth1")
  private static let six = address("fd00::2", "eth0")
  private static let bridge = address("172.17.0.1", "docker0")
  private static let all = [first, renumbered, second, six, bridge]

  /// A node, and what the test has seen of its machine.
  private struct Life {
    var history = AddressHistory(at: first.host)
    var current = first
    var used: Set<Host> = [first.host]
    var beside: Set<Host> = []
    var story: [[Host]] = []

    /// Returns the law that the node breaks when its machine has these addresses.
    mutating func step(_ own: [MachineAddress]) -> String? {
      story.append(own.map(\.host))
      history.observe(own)
      let choice = own.first { [history] in $0.host == history.choice(among: own) }
      if let law = brokenLaw(choice, own) { return "\(law): \(story)" }
      guard let choice else { return nil }
      current = choice
      used.insert(choice.host)
      beside.formUnion(own.map(\.host).filter { $0 != choice.host })
      history.move(to: choice.host)
      history.observe(own)
      return nil
    }

    private func brokenLaw(_ choice: MachineAddress?, _ own: [MachineAddress]) -> String? {
      if own.contains(first), choice != first { return "it does not go back" }
      guard let choice else {
        if own.contains(current) { return "it gives up an address that it has" }
        let hasSuccessor =
          current == first && own.contains(renumbered) && !beside.contains(renumbered.host)
        return hasSuccessor ? "it does not follow new numbers" : nil
      }
      if choice == six || choice == bridge { return "it takes an address of another kind" }
      if used.contains(choice.host) { return nil }
      if own.contains(current) { return "it leaves an address that it has" }
      return beside.contains(choice.host) ? "it takes an address that was beside its own" : nil
    }
  }

  private func violation(after life: Life, _ own: [MachineAddress], changes: Int) -> String? {
    var life = life
    if let law = life.step(own) { return law }
    guard changes > 0 else { return nil }
    for changed in Self.all {
      let next = Self.all.filter { own.contains($0) != ($0 == changed) }
      if let law = violation(after: life, next, changes: changes - 1) { return law }
    }
    return nil
  }

  @Test("Whichever addresses come and go, it follows only a successor, and goes back")
  func shortSequences() {
    for mask in 0..<16 {
      let others = Self.all.dropFirst().enumerated().filter { (mask >> $0.offset) & 1 == 1 }
      #expect(violation(after: Life(), [Self.first] + others.map(\.element), changes: 4) == nil)
    }
  }

  @Test("A new lease of another link is no successor")
  func otherLink() {
    var history = AddressHistory(at: Self.first.host)
    history.observe([Self.first, Self.second])
    #expect(history.choice(among: [Self.address("10.1.0.9", "eth1")]) == nil)
    let renamed = Self.address("10.0.0.9", "enp1s0")
    #expect(history.choice(among: [Self.second, renamed]) == renamed.host)
  }

  @Test("A new prefix of IPv6 succeeds the address that it has deprecated")
  func newPrefix() {
    var old = Self.six
    old.isTemporary = true
    let new = Self.address("fd01::2", "eth0")
    var history = AddressHistory(at: old.host)
    history.observe([old, new])
    #expect(history.choice(among: [old, new]) == old.host)
    #expect(history.choice(among: [new]) == new.host)
  }

  @Test("A node in another family than its cluster goes back, and stays")
  func wrongFamily() {
    let own = [Self.first, Self.six]
    var history = AddressHistory(at: Self.six.host)
    history.returnToFamily(isIPv6: true, among: own)
    history.returnToFamily(isIPv6: false, among: [Self.six, Self.bridge])
    #expect(history.choice(among: own) == Self.six.host)
    history.returnToFamily(isIPv6: false, among: own)
    #expect(history.choice(among: own) == Self.first.host)
    history.move(to: Self.first.host)
    #expect(history.choice(among: own) == Self.first.host)
    #expect(history.choice(among: [Self.six]) == nil)
  }
}
