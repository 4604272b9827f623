// Incidents with names, addresses and files: see IncidentTests.

import Foundation
import Testing

extension ProgramInTrouble.IncidentTests {
  @Test(
    "Machines whose names do not resolve join by address; an unknown name is reported at once")
  func unresolvable() async throws {  // #3152 #2967 #3225 #3636 #3258, PRs #2835 #2838
    try await withSandbox { sandbox in
      let first = try await sandbox.startNode("no-such-machine.invalid")
      let second = try await sandbox.startNode("nor-this-one.invalid")
      let lines = try await first.succeed("add-node").split(separator: "\n")
      for line in lines where line.hasPrefix("muster join ") {
        #expect(
          line.hasPrefix("muster join \(first.address):25000/"), "the command uses the address")
      }
      let string = try await first.invitation()
      let parts = string.split(separator: "/")
      let wrong = try await second.run("join", "\(first.name):25000/\(parts[1])/\(parts[2])")
      #expect(wrong.code == 5, "\(wrong)")
      #expect(
        Self.errorLine(wrong).contains("\(first.name):25000: the name is not known. Make sure"))
      #expect(!wrong.out.contains("Successfully"))
      try await second.succeed("join", string)
      try await eventually("both are ready, under their names") {
        let status = try await second.status()
        return status.nodes.map(\.name) == [first.name, second.name]
          && status.nodes.allSatisfy { $0.status == "Ready" }
      }
    }
  }

  @Test(
    "Connection strings with IPv6 addresses work as printed, and so do names in their place")
  func names() async throws {  // #4614 #3751 #1751 #4396, PR #5521
    try await withSandbox { sandbox in
      let n1 = Node("n1", "::1", in: sandbox.directory)
      defer { n1.kill() }
      n1.flags = ["--cluster-port", "25611", "--datastore-port", "19611"]
      n1.flags += ["--apiserver-port", "16611", "--extra-address", "127.0.0.1"]
      try await n1.start()
      let printed = try await n1.succeed("add-node", "--uses", "3").split(separator: "\n")
        .filter { $0.hasPrefix("muster join ") && !$0.hasSuffix("--worker") }
        .map { String($0.split(separator: " ")[2]) }
      let strings = Set(printed).sorted()
      #expect(strings.map { $0.prefix { $0 != "/" } } == ["127.0.0.1:25611", "[::1]:25611"])
      let named = strings[0].replacingOccurrences(of: "127.0.0.1", with: "localhost")
      for (number, string) in (strings + [named]).enumerated() {
        let joined = try await sandbox.startNode("w\(number)").succeed("join", string, "--worker")
        let host = string.prefix { $0 != "/" }.dropLast(":25611".count)
        #expect(joined.hasPrefix("Contacting cluster at \(host.filter { !"[]".contains($0) })\n"))
      }
      #expect(try await n1.status().nodes.map(\.name) == ["n1", "w0", "w1", "w2"])
    }
  }

  @Test(
    "A node with a wrong address is refused with the reason, and nothing is changed"
  )
  func wrongAddress() async throws {  // #4396 #4122 #2402 #2511, cluster-agent PR #27
    try await withSandbox { sandbox in
      let n1 = try await sandbox.startNode("n1")
      let before = try await n1.invitation()
      let index = try await n1.status().index
      let string = before

      // The agent waits for an address that its machine does not have, and writes nothing before.
      for (number, address) in ["192.0.2.99", "no-such-host.invalid"].enumerated() {
        let waiting = sandbox.addNode("alien\(number)", (address, []))
        try waiting.launch()
        try await eventually("the agent says what it waits for") {
          waiting.log.contains("waiting for the network: cannot listen on \(address): this machine")
        }
        #expect(!FileManager.default.fileExists(atPath: waiting.data + "/identity"))
        waiting.kill()
      }

      // An address where no node answers, like one of a load balancer or of another network.
      let node = sandbox.addNode("n2")
      let reachable = node.address
      let nowhere = Sandbox.makeAddress()
      node.address = nowhere
      node.flags = ["--listen", reachable]
      try await node.start()
      for flags in [["--dry-run"], []] {
        let refused = try await node.run(["join", string] + flags)
        #expect(refused.code == 5, "\(refused)")
        let reason = Self.errorLine(refused)
        #expect(reason.contains("n2 is not reachable from n1"))
        #expect(reason.contains("\(nowhere):25000") && reason.contains("the token still counts"))
        #expect(reason.contains("--address") && reason.contains("--listen"))
      }
      // An address where another node answers.
      #expect(try await node.stop() == 0)
      let other = try await sandbox.startNode("n9")
      node.address = other.address
      try await node.start()
      let occupied = try await node.run("join", string)
      #expect(occupied.code == 5, "\(occupied)")
      #expect(
        Self.errorLine(occupied).contains("the node at \(other.address):25000 has another key"))
      #expect(try await n1.status().index == index, "nothing was recorded")
      #expect(try await n1.status().nodes.map(\.name) == ["n1"])

      #expect(try await node.stop() == 0)
      node.address = reachable
      node.flags = []
      try await node.start()
      try await node.succeed("join", string)
      #expect(try await node.status().nodes.map(\.name) == ["n1", "n2"])
    }
  }

  @Test(
    "A worker that restarts while all servers are down keeps its list and its kubeconfig"
  )
  func workerAlone() async throws {  // #4197 #3572 #3643, and #5273 for the kubeconfig
    try await withSandbox { sandbox in
      let n1 = try await sandbox.startNode("n1")
      let n2 = try await sandbox.startNode("n2")
      try await n1.admit(n2)
      let worker = try await sandbox.startNode("w1")
      let own = try await worker.succeed("config")
      try await n1.admit(worker, worker: true)
      let provider = worker.data + "/args/traefik/provider.yaml"
      func list() throws -> String { try String(contentsOfFile: provider, encoding: .utf8) }
      try await eventually("the worker lists both API servers") {
        [n1, n2].allSatisfy { (try? list())?.contains("- address: \($0.address):16443") == true }
      }
      let before = try list()
      let config = try await worker.succeed("config")
      #expect(config != own && config.contains("https://\(worker.address):16443"))
      n1.kill()
      n2.kill()
      worker.kill()
      try worker.launch()
      try await eventually("the worker runs, and reports that no server answers") {
        let status = try await worker.run("status", "--timeout", "2s")
        return status.code == 5 && status.err.contains("muster doctor here says")
      }
      #expect(try list() == before)
      #expect(try await worker.succeed("config") == config)
      var doctor = Program.CommandResult(code: 0, out: "", err: "")
      // On a busy machine doctor may report a slow disk first.
      try await eventually("doctor reports that no server answers") {
        doctor = try await worker.run("doctor")
        return doctor.out.contains("fail  MU-NET-06") || doctor.out.contains("fail  MU-NET-04")
      }
      #expect(!doctor.out.contains("fail  MU-PRX"), "\(doctor)")
      for server in [n1, n2] { try server.launch() }
      try await eventually("the worker has a server again") {
        try await worker.run("status").code == 0
      }
      #expect(try list() == before)
      #expect(try await worker.succeed("config") == config)
    }
  }
}
