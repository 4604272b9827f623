import Basics
import Testing

@testable import Membership
@testable import NodeKit
@testable import Platform

@Suite struct OptionsFileTests {
  private func read(_ text: String, _ given: AgentOptions = AgentOptions()) throws -> AgentOptions {
    var options = given
    try options.fill(from: Array(text.utf8), file: "agent.yaml")
    return options
  }

  @Test("Options have the names of their flags, and flags on the command line take precedence")
  func values() throws {
    var given = AgentOptions()
    given.name = "flag"
    let options = try read(
      """
      name: file
      cluster-port: '26000'
      datastore-port: 025010
      apiserver-port: 16_443
      failure-domain: rack 7
      extra-address: 10.0.0.1
      peer: [n2=10.0.0.2, n3=10.0.0.3]
      no-proxy: Yes
      listen:
      """, given)
    #expect(options.name == "flag" && options.failureDomain == "rack 7" && options.listen == nil)
    #expect(options.clusterPort == 26000 && options.datastorePort == 25010)
    #expect(options.apiserverPort == 16443 && options.hasNoProxy == true)
    #expect(options.extraAddresses == ["10.0.0.1"] && options.peers.count == 2)
    #expect(options.unknownKeys.isEmpty)
  }

  @Test("Variables have the names of the options, and fill in only what is missing")
  func environment() throws {
    var options = AgentOptions()
    options.name = "flag"
    try options.fill(
      environment: { variable in
        [
          "MUSTER_NAME": "variable", "MUSTER_CLUSTER_PORT": "26000", "MUSTER_NO_PROXY": "yes",
          "MUSTER_PEER": "n2=10.0.0.2,n3=10.0.0.3",
        ][variable]
      })
    #expect(options.name == "flag" && options.clusterPort == 26000 && options.hasNoProxy == true)
    #expect(options.peers == ["n2=10.0.0.2", "n3=10.0.0.3"] && options.datastorePort == nil)
    #expect(throws: Failure.self) {
      try options.fill(environment: { $0 == "MUSTER_ACCEPT_MICROK8S" ? "maybe" : nil })
    }
  }

  @Test("A file without options is empty", arguments: ["", "# name: n1\n", "---\n", "{}"])
  func empty(text: String) throws {
    let options = try read(text)
    #expect(options.locations.isEmpty && options.unknownKeys.isEmpty)
  }

  @Test(
    "The message about an unknown key has its line and the most similar option",
    arguments: [
      ("clusterport", "cluster-port"), ("failure_domain", "failure-domain"), ("Name", "name"),
      ("extra-addresses", "extra-address"), ("peers", "peer"),
    ])
  func unknown(key: String, option: String) throws {
    let options = try read("# words\n\(key): 1\n")
    #expect(options.unknownKeys.count == 1)
    #expect(options.unknownKeys[0].hasPrefix("agent.yaml:2: \"\(key)\""))
    #expect(options.unknownKeys[0].hasSuffix(" \(option)"))
  }

  @Test(
    "The error for an invalid value has its line",
    arguments: [
      ("cluster-port: 25,000", "cluster-port: \"25,000\", a number"),
      ("no-proxy: maybe", "no-proxy"),
      ("name: [a, b]", "name: one value"), ("peer: {a: b}", "peer: a list"),
      ("- name: n1", "each line"), ("--cluster-port 25000", "each line"),
    ])
  func wrong(line: String, reason: String) {
    let failure = #expect(throws: Failure.self) { try read("# words\n\(line)\n") }
    #expect(failure?.message.hasPrefix("agent.yaml:2: \(reason)") == true, "\(failure as Any)")
    #expect(failure?.exitCode == .usage)
  }

  @Test("The error for a value that a later check refuses has its line, too")
  func located() throws {
    let options = try read("name: n1\naddress: nowhere at all\n")
    let failure = #expect(throws: Failure.self) {
      try options.locating { try options.resolved(recorded: nil) }
    }
    #expect(failure?.message.hasPrefix("agent.yaml:2: --address") == true, "\(failure as Any)")
    // Here the flag is invalid, not the file, although the message suggests an option of the file.
    var typed = AgentOptions()
    typed.address = "0.0.0.0"
    let advised = try read("listen: 127.0.0.1\n", typed)
    let other = #expect(throws: Failure.self) {
      try advised.locating { try advised.resolved(recorded: nil) }
    }
    #expect(other?.message.hasPrefix("--address") == true, "\(other as Any)")
  }
}
