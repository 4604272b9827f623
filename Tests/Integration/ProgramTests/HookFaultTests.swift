// Hooks that fail, hang, disappear or are refused, and agents that are killed meanwhile. Each hook
// still runs at least once and in order, and problems are reported.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Hooks and faults")
  struct HookFaultTests {
    /// Returns the path of a file. Some hooks fail until it exists.
    private func gateFile(_ node: Node) -> String {
      node.directory.appendingPathComponent("open").path
    }
    private func openGate(_ node: Node) throws {
      try "".write(toFile: gateFile(node), atomically: true, encoding: .utf8)
    }

    @Test(
      "A hook that fails makes join exit with 1, is reported, and is retried until it succeeds")
    func failing() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = sandbox.addNode("n2")
        try node.addHook(
          "10-a",
          "[ $MUSTER_HOOK = formed ] || [ -e \(gateFile(node)) ] || { echo no luck; exit 9; }")
        try node.addHook("20-b")
        try await node.start()
        let string = try await cluster.invitation()
        let outcome = try await node.run("join", string)
        #expect(outcome.code == 1, "\(outcome)")
        #expect(outcome.err.contains("this node is a member of its cluster, but hook joined"))
        #expect(outcome.err.contains("10-a failed ") && outcome.err.contains(": exit code 9; "))
        #expect(try await node.status().nodes.map(\.name) == ["n1", "n2"])
        let status = try await node.succeed("status")
        #expect(status.contains("  n2: hook joined (index "), "\(status)")
        let doctor = try await node.run("doctor", "--check", "HOOK-02")
        #expect(doctor.code == 1 && doctor.out.contains("10-a"), "\(doctor)")
        #expect(node.log.contains("hook joined 10-a: no luck"))
        // The next hook waits for it.
        #expect(!node.finishedHooks.contains("20-b joined n2"))
        try openGate(node)
        try await eventually("both have run") { node.finishedHooks.contains("20-b joined n2") }
        let again = try await node.run("join", string)
        #expect(again.code == 0, "\(again)")
        #expect(try await !node.succeed("status").contains("hook joined"))
        #expect(try await node.run("doctor", "--check", "HOOK-02").code == 0)
        // A hook that succeeded is not run again.
        #expect(node.finishedHooks.count { $0 == "10-a joined n2" } == 1)
      }
    }

    @Test("Hooks wait for a ledger that cannot be read, which is reported, and none is skipped")
    func unreadableLedger() async throws {
      try await withSandbox { sandbox in
        let cluster = sandbox.addNode("n1")
        try cluster.addHook("10-a")
        try await cluster.start()
        try await eventually("the first hook has run") { cluster.lastHandledIndex > 0 }
        #expect(try await cluster.stop() == 0)
        let file = cluster.data + "/hooks.json"
        let whole = cluster.hookLedger
        try "{".write(toFile: file, atomically: true, encoding: .utf8)
        try await cluster.start()
        try await cluster.admit(try await sandbox.startNode("w1"), worker: true)
        try await eventually("health says what to type") {
          let health = try await cluster.run("health")
          return health.code != 0 && health.out.contains("mv \(file) \(file).damaged")
        }
        #expect(cluster.hookLedger == "{")
        try whole.write(toFile: file, atomically: true, encoding: .utf8)
        try await eventually("the hook has run") {
          cluster.finishedHooks.contains("10-a joined w1")
        }
      }
    }

    @Test("A hook that others can write to is not run, nor those after it, until that is fixed")
    func refused() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = sandbox.addNode("n2")
        try node.addHook("10-open", mode: 0o722)
        try node.addHook("20-b")
        try node.addHook("30-off", mode: 0o600)
        try await node.start()
        try await eventually("status reports it") {
          try await node.succeed("status").contains("may be written by others")
        }
        #expect(node.hookTrace.isEmpty)
        #expect(node.log.contains("run: chmod go-w \(node.hooksDirectory)/10-open"))
        #expect(try await node.run("doctor", "--check", "HOOK-01").code == 1)
        try FileManager.default.setAttributes(
          [.posixPermissions: 0o700], ofItemAtPath: node.hooksDirectory + "/10-open")
        try await eventually("both have run") {
          node.finishedHooks.starts(with: ["10-open formed n2", "20-b formed n2"])
        }
        try await cluster.admit(node)
        #expect(!node.hookTrace.contains { $0.contains("30-off") })
        #expect(try await node.run("doctor", "--check", "HOOK-01").out.contains("30-off"))
      }
    }

    @Test(
      "A hanging hook is killed with its children after --hook-timeout; a deleted one is skipped"
    )
    func hanging() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        node.flags = ["--hook-timeout", "1s"]
        try node.addHook("10-hangs", "sleep 1000 & wait")
        try node.addHook("20-b")
        try await node.start()
        try await eventually("status reports it") {
          try await node.succeed("status").contains("10-hangs failed")
        }
        #expect(try await node.succeed("status").contains("not done after 1 s"))
        try FileManager.default.removeItem(atPath: node.hooksDirectory + "/10-hangs")
        try await eventually("the next one runs") { node.finishedHooks.contains("20-b formed n1") }
        let bad = try await MusterProcess(
          ["agent", "--data-dir", node.data + "2", "--hook-timeout", "soon"], in: sandbox.directory
        ).result()
        #expect(bad.code == 2 && bad.err.contains("--hook-timeout"), "\(bad)")
      }
    }

    @Test("Hooks that are added later run for new events only, each once, also after a crash")
    func present() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        try await cluster.admit(try await sandbox.startNode("w1"), worker: true)
        #expect(try await cluster.stop() == 0)
        try cluster.addHook("10-a")
        try await cluster.start()
        try await cluster.waitForHooks()
        try await cluster.admit(try await sandbox.startNode("w2"), worker: true)
        try await eventually("joined has run") { cluster.finishedHooks.contains("10-a joined w2") }
        #expect(!cluster.finishedHooks.contains { $0.contains("w1") || $0.contains("formed") })
        let index = try #require(cluster.hookInputs.last { $0.hook == "joined" }?.index)
        try await eventually("hooks.json records it") { cluster.lastHandledIndex >= index }
        cluster.kill()
        try await cluster.start()
        #expect(cluster.finishedHooks.count { $0 == "10-a joined w2" } == 1)
      }
    }

    @Test("An agent killed while a hook runs ends that hook at its next start, and runs it again")
    func killedDuring() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        try node.addHook("10-a")
        try node.addHook(
          "20-slow", "[ -e \(gateFile(node)) ] || { sleep 1000; echo woken >> \(node.data)/woken; }"
        )
        try node.addHook("30-c")
        try await node.start()
        try await eventually("the slow hook runs") {
          node.hookTrace.last == "begin 20-slow formed n1" && node.hookLedger.contains("\"child\":")
        }
        node.kill()
        try openGate(node)
        try await node.start()
        try await eventually("all have run") { node.finishedHooks.contains("30-c formed n1") }
        #expect(
          node.hookTrace.filter { $0.hasSuffix("formed n1") } == [
            "begin 10-a formed n1", "end 10-a formed n1", "begin 20-slow formed n1",
            "begin 20-slow formed n1", "end 20-slow formed n1", "begin 30-c formed n1",
            "end 30-c formed n1",
          ])
        #expect(node.log.contains("a hook still ran when the agent was killed"))
      }
    }

    static let killDelays = [0, 60, 200, 400]

    @Test(
      "A node that is killed while it joins or leaves still runs the hooks joined and left",
      arguments: killDelays, [false, true])
    func killed(_ milliseconds: Int, _ isWorker: Bool) async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = sandbox.addNode("n2")
        try node.addHook("10-a", "sleep 0.1")
        try await node.start()
        let string = try await cluster.invitation()
        let arguments = ["join", string, "--data-dir", node.data] + (isWorker ? ["--worker"] : [])
        let join = try MusterProcess(arguments, in: sandbox.directory)
        try await Task.sleep(for: .milliseconds(milliseconds))
        node.kill()
        _ = try await join.result()
        try node.launch()
        try await eventually("the join is done") {
          try await MusterProcess(arguments, in: sandbox.directory).result().code == 0
        }
        #expect(node.finishedHooks.contains("10-a joined n2"), "\(node.hookTrace)")

        let old = try await node.status().cluster
        let leave = try node.startCommand("leave")
        try await Task.sleep(for: .milliseconds(milliseconds))
        node.kill()
        _ = try await leave.result()
        try node.launch()
        try await eventually("the leave is done") {
          let status = try await node.run("status", "-o", "json")
          if status.code == 0,
            try JSONDecoder().decode(StatusAnswer.self, from: Data(status.out.utf8)).cluster != old
          {
            return true
          }
          _ = try await node.run("leave")
          return false
        }
        try await eventually("left and formed have run") {
          node.finishedHooks.contains("10-a left n2")
            && node.finishedHooks.lastIndex(of: "10-a formed n2") ?? 0
              > node.finishedHooks.lastIndex(of: "10-a left n2") ?? .max
        }
      }
    }

    @Test("Hooks that waited for a failing one run afterwards, in the order of the events")
    func order() async throws {
      try await withSandbox { sandbox in
        let cluster = sandbox.addNode("n1")
        try cluster.addHook(
          "10-a", "[ $MUSTER_HOOK = formed ] || [ -e \(gateFile(cluster)) ] || exit 9")
        try await cluster.start()
        for name in ["w1", "w2", "w3"] {
          try await cluster.admit(try await sandbox.startNode(name), worker: true)
        }
        try openGate(cluster)
        try await eventually("all have run") {
          cluster.hookInputs.last { $0.hook == "joined" }?.about.first?.name == "w3"
        }
        let indexes = cluster.hookInputs.filter { $0.hook == "joined" }.compactMap(\.index)
        #expect(indexes == indexes.sorted())
        #expect(
          Set(cluster.hookInputs.filter { $0.hook == "joined" }.map(\.about[0].name)).count == 3)
      }
    }

    @Test(
      "A failing joined hook is given up once its node is removed, and the removed hook runs")
    func gone() async throws {
      try await withSandbox { sandbox in
        let cluster = sandbox.addNode("n1")
        try cluster.addHook("10-a", "[ $MUSTER_HOOK != joined ] || exit 9")
        try await cluster.start()
        try await cluster.admit(try await sandbox.startNode("w1"), worker: true)
        try await eventually("the hook has failed") { cluster.log.contains("hook joined (index ") }
        try await cluster.succeed("remove-node", "w1", "--force", "--reason", "a test")
        try await eventually("removed has run") {
          cluster.finishedHooks.contains("10-a removed w1")
        }
        #expect(try await !cluster.succeed("status").contains("hook joined"))
      }
    }

    /// The ways in which a node loses its log.
    enum LogLoss: CaseIterable { case leave, leaveLocally, removal, demotion }

    @Test(
      "A failing joined hook delays no departure; if the node stays a member it runs first",
      arguments: LogLoss.allCases)
    func givenUp(_ loss: LogLoss) async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let node = sandbox.addNode("n2")
        try node.addHook("10-a", "[ $MUSTER_HOOK != joined ] || [ -e \(gateFile(node)) ] || exit 9")
        try node.addHook("20-b")
        try await node.start()
        #expect(try await node.run("join", try await cluster.invitation()).code == 1)
        try await cluster.admit(try await sandbox.startNode("w1"), worker: true)
        try await eventually("n2 has that event too") {
          try await node.status().nodes.map(\.name).contains("w1")
        }
        switch loss {
        case .leave: #expect(try await node.run("leave").code == 0)
        case .leaveLocally: #expect(try await node.run("leave", "--local").code == 0)
        case .removal:
          _ = try await cluster.succeed("remove-node", "n2", "--force", "--reason", "a test")
          try await eventually("n2 knows that it was removed") {
            node.log.contains("is no member of its cluster")
          }
        case .demotion:
          _ = try await cluster.succeed("role", "n2", "worker")
          try await eventually("n2 is a worker") { node.log.contains("n2 serves as a worker") }
        }
        #expect(!node.finishedHooks.contains { $0.hasPrefix("20-b joined") })
        // A demoted node stays a member, so it still needs the hook that failed.
        if loss == .demotion { try openGate(node) }
        let joined = loss == .demotion ? ["joined n2", "joined w1"] : []
        let departure =
          switch loss {
          case .leave, .leaveLocally: ["left n2", "formed n2"]
          case .removal: ["removed n2"]
          case .demotion: ["role-changed n2"]
          }
        // Other changes of roles and endpoints may come in between, and are ignored.
        let expected = ["formed n2"] + joined + departure
        try await eventually("all have run, once each and in this order: \(expected)") {
          var hooks = node.finishedHooks.filter { $0.hasPrefix("20-b ") }.map {
            String($0.dropFirst(5))
          }
          let roles = hooks.filter { $0.hasPrefix("role-changed") || $0.hasPrefix("endpoints") }
          let isLast = roles.last == hooks.last
          hooks.removeAll { roles.contains($0) }
          if loss == .demotion, isLast, let last = roles.last { hooks.append(last) }
          return hooks == expected
        }
      }
    }
  }
}
