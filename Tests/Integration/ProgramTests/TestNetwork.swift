// A network for one test: a network namespace for each node, and one with a bridge between them. A
// test can disconnect a node without changes to the machine's own network.

import Foundation
import Synchronization
import Testing

final class TestNetwork {
  private static let networkCount = Mutex(0)
  private let prefix: String
  private var names: [String] = []

  /// Whether this process can create a network.
  static let isAvailable: Bool = {
    let network = TestNetwork()
    network?.remove()
    return network != nil
  }()

  /// Returns nil without `ip` (Debian's package iproute2) or the permission to create namespaces.
  init?() {
    let number = Self.networkCount.withLock { count in
      count += 1
      return count
    }
    prefix = "mut\(getpid())n\(number)x"
    guard Self.ip("netns", "add", prefix + "hub") else { return nil }
    names.append(prefix + "hub")
    guard runInHub("link", "add", "br0", "type", "bridge"), runInHub("link", "set", "br0", "up")
    else {
      remove()
      return nil
    }
  }

  /// Creates a namespace with the address 10.77.0.`number`. `launcher` runs a program in it.
  func add(_ number: Int) throws -> (address: String, launcher: [String]) {
    let name = "\(prefix)\(number)"
    let link = "v\(number)"
    let address = "10.77.0.\(number)"
    let isCreated =
      Self.ip("netns", "add", name)
      && runInHub("link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", name)
      && runInHub("link", "set", link, "master", "br0", "up")
      && Self.ip("-n", name, "addr", "add", address + "/24", "dev", "eth0")
      && Self.ip("-n", name, "link", "set", "eth0", "up")
      && Self.ip("-n", name, "link", "set", "lo", "up")
    names.append(name)
    try #require(isCreated, "cannot create the namespace \(name)")
    return (address, ["/usr/bin/env", "ip", "netns", "exec", name])
  }

  /// Adds an address to a node (`add`), or removes one (`del`).
  func changeAddress(_ number: Int, _ verb: String, _ address: String) {
    _ = Self.ip("-n", "\(prefix)\(number)", "addr", verb, address + "/24", "dev", "eth0")
  }

  /// Drops all packets from and to a node. Its connections stay open.
  func disconnect(_ number: Int) { _ = runInHub("link", "set", "v\(number)", "down") }
  func reconnect(_ number: Int) { _ = runInHub("link", "set", "v\(number)", "up") }

  /// Drops what a node sends to `other`. Packets in the opposite direction still arrive.
  func blockTraffic(from number: Int, to other: Int) {
    _ = Self.ip("-n", "\(prefix)\(number)", "route", "add", "blackhole", "10.77.0.\(other)/32")
  }
  func unblockTraffic(from number: Int, to other: Int) {
    _ = Self.ip("-n", "\(prefix)\(number)", "route", "del", "blackhole", "10.77.0.\(other)/32")
  }

  /// Removes the namespaces.
  func remove() {
    for name in names.reversed() { _ = Self.ip("netns", "del", name) }
    names = []
  }

  private func runInHub(_ words: String...) -> Bool { Self.ip(["-n", prefix + "hub"] + words) }
  private static func ip(_ words: String...) -> Bool { ip(words) }
  private static func ip(_ words: [String]) -> Bool { succeeds(["ip"] + words) }
}
