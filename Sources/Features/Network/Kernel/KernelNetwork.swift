// Reads and changes the kernel's network with ip, bridge, nft and iptables.

import Basics
import Glibc
import Membership
import Platform

enum KernelNetwork {
  struct Link: Decodable {
    struct AddressInfo: Decodable {
      var local: String?
      var scope: String?
    }
    var ifname: String?
    var mtu: Int?
    var address: String?
    var flags: [String]?
    var assigned: [AddressInfo]?

    enum CodingKeys: String, CodingKey {
      case ifname, mtu, address, flags
      case assigned = "addr_info"
    }

    var hosts: Set<Host> {
      Set(
        (assigned ?? []).filter { $0.scope == "global" }.compactMap { KernelNetwork.host($0.local) }
      )
    }
  }

  /// A route, a neighbour or a forwarding entry.
  private struct Line: Decodable {
    var type, dst, gateway, dev, lladdr, mac: String?
  }

  private struct Table: Decodable {
    struct Item: Decodable {
      struct Members: Decodable { var elem: [String]? }
      struct Rule: Decodable {}
      var set: Members?
      var rule: Rule?
    }
    var nftables: [Item]
  }

  private static func host(_ text: String?) -> Host? { text.flatMap { try? Host(parsing: $0) } }

  private static func read<Value: Decodable>(_ command: String) async throws -> Value {
    let words = command.split(separator: " ").map(String.init)
    let text = try await LocalMachine.run(words)
    do { return try JSON.decode(Value.self, json(in: text.isEmpty ? "[]" : text)) } catch {
      throw await LocalMachine.unknownAnswer(of: command, text, versionCommand: [words[0], "-V"])
    }
  }

  /// Leaves out notices before and after the JSON.
  static func json(in text: String) -> [UInt8] {
    let lines = text.split(separator: "\n").filter { $0.first?.isLetter == false }
    return Array(lines.joined().utf8)
  }

  /// Returns what `nft` lists; nil only if the kernel lacks that table or chain.
  static func listing(ofNft words: [String]) async throws -> String? {
    guard let nft = LocalMachine.find("nft") else { throw Failure("nft is not installed") }
    let answer = try await LocalMachine.attempt([nft] + words)
    if answer.code == 0 { return answer.text }
    let absences = ["No such file or directory", "does not exist"]
    if absences.contains(where: { answer.errors.firstRange(of: $0) != nil }) { return nil }
    throw answer.failure(of: "nft")
  }

  // MARK: Links

  /// Returns nil only if the kernel says that there is no such device.
  static func link(named device: String) async throws -> Link? {
    guard try LocalMachine.device(device) != nil else { return nil }
    let links: [Link] = try await read("ip -json address show dev \(device)")
    guard let link = links.first else { throw Failure("ip does not show the device \(device)") }
    return link
  }

  /// Returns the address from which the tunnel sends; nil if it has none.
  static func tunnelSource() throws -> Host? {
    try LocalMachine.device(NetworkLayout.device).flatMap(TunnelSource.read)
  }

  /// Returns the link with an address; nil behind NAT.
  static func link(with host: Host) async throws -> Link? {
    let links: [Link] = try await read("ip -json address show to \(host)")
    return links.first { $0.ifname != nil }
  }

  static func run(_ tool: String, _ lines: [String]) async throws {
    guard !lines.isEmpty else { return }
    let words = tool == "nft" ? [tool, "-f", "/dev/stdin"] : [tool, "-force", "-batch", "-"]
    try await LocalMachine.run(words, .init(input: lines.joined(separator: "\n") + "\n"))
  }

  /// Tries all commands, and throws the first failure.
  static func run(_ commands: NetworkCommands) async throws {
    var failure: (any Error)?
    for (tool, lines) in [("nft", commands.nft), ("bridge", commands.bridge), ("ip", commands.ip)] {
      do { try await run(tool, lines) } catch { failure = failure ?? error }
    }
    if let failure { throw failure }
  }

  // MARK: Entries

  static func routes(isIPv6: Bool) async throws -> [NetworkEntry] {
    let lines: [Line] = try await read(
      "ip -json -\(isIPv6 ? 6 : 4) route show proto \(NetworkLayout.routeProtocol)")
    return lines.compactMap { line in
      let single = host(line.dst).flatMap { AddressRange(only: $0) }
      guard let range = single ?? line.dst.flatMap({ AddressRange($0) }) else { return nil }
      if line.dev == WireGuardDevice.name { return .encrypted(range) }
      guard let via = host(line.gateway) else { return .unreachable(range) }
      return .route(range, via: via, isTunnel: line.dev == NetworkLayout.device)
    }
  }

  static func hasRoute(to host: Host, over device: String) async throws -> Bool {
    let question = host.isIPv6 ? "-6 route show \(host)/128" : "route show \(host)/32"
    let lines: [Line] = try await read("ip -json \(question)")
    return lines.contains { $0.dev == device }
  }

  /// Returns all routes within an IPv4 range, including those of other programs.
  static func routes(in range: AddressRange) async throws -> [KernelRoute] {
    let lines: [Line] = try await read("ip -json route show root \(range)")
    return lines.compactMap { line in
      line.dst.flatMap { KernelRoute(to: $0, over: line.dev) }
    }
  }

  /// Returns whether the kernel has asked in vain for the hardware address of a host.
  static func isUnresolved(_ host: Host) async throws -> Bool {
    let lines: [Line] = try await read("ip -json neighbour show to \(host)")
    return !lines.isEmpty && lines.allSatisfy { $0.lladdr == nil }
  }

  /// Gives a machine without a default route one to the Services. Without any, the kernel refuses a
  /// program's packets before kube-proxy's rules see them.
  static func routeServices(_ range: AddressRange) async throws {
    let show = "ip -json -\(range.isIPv6 ? 6 : 4) route show"
    let defaults: [Line] = try await read("\(show) default")
    guard defaults.isEmpty else { return }
    let existing: [Line] = try await read("\(show) \(range)")
    guard existing.isEmpty else { return }
    // It goes with the device. With muster's own `proto`, it would be taken for a peer's.
    try await run("ip", ["route add \(range) dev \(NetworkLayout.device) proto static"])
  }

  static func tunnelEntries() async throws -> [NetworkEntry] {
    let device = NetworkLayout.device
    let neighbours: [Line] = try await read("ip -json neighbour show dev \(device) nud permanent")
    let forwardings: [Line] = try await read("bridge -json fdb show dev \(device)")
    return (neighbours + forwardings).compactMap { line in
      guard let host = host(line.dst) else { return nil }
      return line.lladdr.map { .neighbour(host, mac: $0) }
        ?? line.mac.map { .forwarding(mac: $0, to: host) }
    }
  }

  /// Returns the members in muster's table, and the number of its rules; nil if the table is gone,
  /// or has members that muster does not write.
  static func table() async throws -> (members: [NetworkEntry], rules: Int)? {
    let words = ["--json", "list", "table", "inet", "muster"]
    guard let text = try await listing(ofNft: words) else { return nil }
    guard (try? JSON.decode(JSONValue.self, json(in: text)))?["nftables"].elements.first != nil
    else {
      throw await LocalMachine.unknownAnswer(
        of: "nft " + words.joined(separator: " "), text, versionCommand: ["nft", "--version"])
    }
    guard let table = try? JSON.decode(Table.self, json(in: text)) else { return nil }
    let hosts = table.nftables.flatMap { $0.set?.elem ?? [] }.compactMap(host)
    return (hosts.map(NetworkEntry.member), table.nftables.count { $0.rule != nil })
  }

  // MARK: iptables

  /// Makes these the only rules of muster in the filter table. A chain that iptables cannot read
  /// stays as it is. If it drops the pods' packets, the probes fail and the doctor has the cure.
  static func setExceptions(_ wanted: [String: String], isIPv6: Bool) async throws {
    let table = IptablesTable("filter", isIPv6: isIPv6)
    let lines: [String]
    if let listing = try await table.rules() {
      lines = FirewallExceptions.changes(toHave: wanted, in: listing)
    } else {
      let chains = try await readableChains(of: table)
      let possible = wanted.filter { _, rule in chains[String(rule.prefix { $0 != " " })] != nil }
      lines = FirewallExceptions.changes(
        toHave: possible, in: chains.sorted { $0.key < $1.key }.map(\.value).joined())
    }
    try await table.change(lines)
  }

  /// Returns the listings of the built-in chains, and of those to which they send every packet.
  private static func readableChains(of table: IptablesTable) async throws -> [String: String] {
    var chains: [String: String] = [:]
    var pending = FirewallExceptions.builtInChains
    while let name = pending.popLast() {
      guard chains[name] == nil, let listing = try await table.rules(of: name) else { continue }
      chains[name] = listing
      pending += FirewallExceptions.unconditionalJumps(in: listing)
    }
    return chains
  }

  /// Returns whether an error of nft or iptables says that the kernel lacks a part of nftables.
  static func lacksSupport(_ error: any Error) -> Bool {
    "\(error)".firstRange(of: " not supported") != nil
  }
}
