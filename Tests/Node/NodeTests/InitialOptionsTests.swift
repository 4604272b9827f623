import Basics
import Membership
import Platform
import Testing

@testable import NodeKit

@Suite("The options of init and join") struct InitialOptionsTests {
  private let node = NodeFile(
    cluster: "1", node: "1", name: "n1", role: .controlPlane, address: "fd00::1",
    clusterPort: 1, datastorePort: 2, apiserverPort: 3)
  private let network = InitialOptions.Network.fixed(["pod-range": "172.20.0.0/16"])

  private func flags(_ text: String) throws -> AgentOptions {
    var flags = AgentOptions()
    try flags.fill(from: Array(text.utf8), file: "flags")
    return flags
  }

  private func options(_ text: String, on node: NodeFile? = nil) throws -> InitialOptions {
    InitialOptions(try flags(text), in: DataDirectory("/data"), node: node)
  }

  @Test(
    "The values that a node has change nothing, in any spelling",
    arguments: [
      "name: N1", "address: FD00:0::1", "pod-range: 172.20.1.0/16", "cluster-domain: cluster.local",
    ])
  func same(text: String) throws {
    #expect(try options(text, on: node).changes(network: network).isEmpty)
  }

  @Test(
    "Other values are refused, with the way to change them",
    arguments: [
      ("name: n2", "join --name"), ("address: fd00::2", "To move"),
      ("pod-range: 172.20.0.0/17", "muster reset"), ("cluster-domain: a.b", "muster set"),
    ])
  func different(text: String, advice: String) throws {
    let given = try options(text, on: node)
    let failure = try #require(throws: Failure.self) { try given.changes(network: network) }
    #expect(failure.exitCode == .refused && failure.message.contains(advice))
  }

  @Test("Where a node binds may change, and a new address behind NAT is advised with it")
  func listen() throws {
    let given = try options("listen: 10.0.0.1", on: node)
    #expect(try given.changes(network: network).map(\.name) == ["listen"])
    let both = try options("address: 203.0.113.1\nlisten: 10.0.0.1", on: node)
    let failure = try #require(throws: Failure.self) { try both.changes(network: network) }
    #expect(failure.message.contains("`address: 203.0.113.1` and `listen: 10.0.0.1`"))
  }

  @Test("A new cluster gets typed ranges in the log's spelling")
  func typedRanges() throws {
    let given = try flags("pod-range: 10.42.0.0/16, fd00:1::/56")
    try given.requireValidFirstSettings()
    #expect(given.firstSettings == ["pod-range": "10.42.0.0/16,fd00:1::/56"])
  }

  @Test("A node takes ranges only until its Kubernetes has begun")
  func openRanges() throws {
    let given = try options("name: n1\npod-range: 172.21.0.0/16", on: node)
    #expect(try given.changes(network: .open).map(\.name) == ["pod-range"])
    #expect(throws: Failure.self) { try given.changes(network: .unknown) }
  }

  @Test("agent.yaml keeps its other lines, and a file that an edit would break is refused")
  func file() throws {
    let given = try options("name: '007'\naddress: 10.0.0.1")
    let changes = try given.changes(network: .open)
    let text = try given.text("# mine\r\nname: old\r\nlog-level: debug", with: changes)
    #expect(text == "# mine\nname: \"007\"\nlog-level: debug\naddress: \"10.0.0.1\"\n")
    #expect(try given.text(text, with: changes) == text)
    #expect(throws: Failure.self) { try given.text("{log-level: debug}", with: changes) }
  }

  @Test("A range must not overlap a network of the machine")
  func overlap() throws {
    let given = try flags("pod-range: 10.0.128.0/17")
    let host = try Host(parsing: "10.0.0.1")
    let network = try #require(AddressRange("10.0.0.0/16"))
    try given.checkRanges(at: host, beside: [])
    #expect(throws: Failure.self) { try given.checkRanges(at: host, beside: [network]) }
  }
}
