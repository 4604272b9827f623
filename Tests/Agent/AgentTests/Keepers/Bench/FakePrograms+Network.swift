import Basics
import Fakes
import Foundation
import Membership
import Platform

// As much of ip, bridge, nft and iptables as an IPv4 network needs. A fact has what they list.

extension FakePrograms {
  func ip() throws -> String {
    let command = words.dropFirst().joined(separator: " ")
    guard words.contains("show") else {
      for line in words.contains("-batch") ? lines : [command] { try change(line) }
      return ""
    }
    var rows: [String] = []
    if command.contains("address show dev") {
      let address = self["address \(words.last ?? "")"] ?? ""
      rows = [#"{\#(self["device \(words.last ?? "")"] ?? "") "addr_info": [\#(address)]}"#]
    } else if command.hasSuffix("proto 77") {
      rows = facts("route").map(\.value).filter { !$0.contains("veth") }
    } else if words.contains("root") {
      rows = facts("route").map { $0.value.replacing("/32", with: "") }
    } else if words.contains("route") {
      rows = words.last == "default" ? ["{}"] : self["route \(words.last ?? "")"].map { [$0] } ?? []
    } else if !words.contains("address") {
      rows = facts(words[2]).map(\.value)
    }
    return "[\(rows.joined(separator: ","))]\n"
  }

  private func change(_ line: String) throws {
    let words = line.split(separator: " ").map(String.init).filter { $0 != "unreachable" }
    func value(_ name: String) -> String { words.drop { $0 != name }.dropFirst().first ?? "" }
    let subject = words[2]
    switch (words[0], words[1]) {
    case ("link", "add"):
      guard self["device \(subject)"] == nil else { throw Failure("File exists") }
      self["device \(subject)"] = ""
    case ("link", "del"):
      machine.facts.withLock {
        $0 = $0.filter { !$0.hasSuffix(" " + subject) && !$1.contains(#""dev": "\#(subject)""#) }
      }
    case ("link", _):
      guard words.contains("mtu") else { return }
      self["device \(subject)"] =
        #""address": "\#(value("address"))", "mtu": \#(value("mtu")), "flags": ["UP"],"#
    case ("address", _):
      self["address \(value("dev"))"] = #"{"local": "\#(subject)", "scope": "global"}"#
    case (let kind, "del"): self["\(kind) \(subject)"] = nil
    case (let kind, _):
      let fields = [
        ("dst", kind == "fdb" ? value("dst") : subject), ("mac", kind == "fdb" ? subject : ""),
        ("gateway", value("via")), ("dev", value("dev")), ("lladdr", value("lladdr")),
      ].filter { !$1.isEmpty }.map { #""\#($0)": "\#($1)""# }
      self["\(kind) \(subject)"] = "{\(fields.joined(separator: ", "))}"
    }
  }

  /// It makes one key, and has one peer, with which it has always just shaken hands.
  func wg() throws -> String {
    let (secret, key) = (String(repeating: "s", count: 43), String(repeating: "k", count: 43))
    func value(_ name: String) -> String? { words.drop { $0 != name }.dropFirst().first }
    switch words[1] {
    case "genkey": return secret + "=\n"
    case "pubkey": return key + "=\n"
    case "set":
      if let port = value("listen-port") { self["port muster1"] = port }
      if input.hasPrefix(secret) { self["key muster1"] = key + "=" }
      if let peer = value("peer"), let endpoint = value("endpoint") {
        self["peer muster1"] = "\(peer)\t(none)\t\(endpoint)\t\(value("allowed-ips") ?? "")"
      }
      return ""
    default:
      let now = (machine.clock.now - .zero).wholeSeconds + 1
      return "(hidden)\t\(self["key muster1"] ?? "(none)")\t\(self["port muster1"] ?? "0")\toff\n"
        + (self["peer muster1"].map { "\($0)\t\(now)\t0\t0\t25\n" } ?? "")
    }
  }

  func nft() throws -> String {
    if let chain = lines.last, chain.hasPrefix("delete chain ip ") {
      // A rule that is written `again` comes back at once.
      let fact = "nft wrote \(chain.dropFirst("delete chain ip ".count))"
      if self[fact] != "again" { self[fact] = nil }
      return ""
    }
    if words.contains("chain") { return "" }
    if words.contains("--handle") {
      let chains = facts("nft wrote \(words.last ?? "")").map(\.name) + ["KUBE-SEP-1"]
      return chains.reversed().map { "chain \($0) { # handle 1\n" }.joined()
    }
    guard onlyReads else {
      let fact = lines[0] == "table inet muster" ? "network table" : "policy table"
      self[fact] = input.contains("{") ? input : nil
      return ""
    }
    if words.last == "tables" {
      let handle = self["nat handle"] ?? "1"
      return #"{"nftables": [{"table": {"family": "ip", "name": "nat", "handle": \#(handle)}}]}"#
    }
    guard let table = self[words.contains("--json") ? "network table" : "policy table"] else {
      throw Failure("No such file or directory")
    }
    guard words.contains("--json") else { return table }
    let items = table.split(separator: "\n").compactMap { line -> String? in
      let actions = [" accept", " drop", " notrack", " fully-random", " rt mtu"]
      if actions.contains(where: line.hasSuffix) { return #"{"rule": {}}"# }
      guard line.hasPrefix("add element") else { return nil }
      return #"{"set": {"elem": ["\#(line.split(separator: " ")[6])"]}}"#
    }
    return #"{"nftables": [\#(items.joined(separator: ","))]}"#
  }

  /// The fact `nft wrote TABLE CHAIN` stands for a rule that iptables cannot read.
  func iptables() throws -> String {
    let table = words.drop { $0 != "-t" }.dropFirst().first ?? "filter"
    let chain = words.drop { $0 != "-S" }.dropFirst().first
    let unreadable = facts("nft wrote \(table)").map(\.name)
    if onlyReads, chain.map(unreadable.contains) ?? !unreadable.isEmpty {
      throw Failure("table `\(table)' is incompatible, use 'nft' tool.")
    }
    for line in lines where line.hasPrefix("-") {
      self["rule \(line.dropFirst(3))"] = line.hasPrefix("-D") ? nil : ""
    }
    let rules = facts("rule").map(\.name).filter { $0.hasPrefix(chain ?? "") }
    return rules.map { "-A \($0)\n" }.joined()
  }
}
