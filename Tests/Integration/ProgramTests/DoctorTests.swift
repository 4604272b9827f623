// `muster health` and `muster doctor` on healthy and on damaged nodes.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("Health and doctor")
  struct DoctorTests {
    private struct HealthOutput: Decodable {
      struct Assertion: Decodable {
        var id: String
        var waitingFor: String
        var holds: Bool
        var detail: String
      }
      var schemaVersion: Int
      var healthy: Bool
      var assertions: [Assertion]
    }

    private struct DoctorOutput: Decodable {
      struct Finding: Decodable {
        var id: String
        var level: String
        var finding: String
        var fix: String?
      }
      var good: Bool
      var findings: [Finding]
    }

    @Test("health --wait takes a silent agent for a condition to wait for")
    func silentAgent() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        kill(try #require(node.agent).id, SIGSTOP)
        let result = try await node.run("health", "--wait", "--timeout", "1s")
        #expect(result.code == 7 && result.err.contains("waiting for the agent"), "\(result)")
      }
    }

    @Test(
      "health prints its assertions in order, waits if asked to, and sets its exit code")
    func health() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        for node in nodes + [worker] {
          let healthy = try await node.run("health", "--wait", "--timeout", "40s")
          #expect(healthy.code == 0, "\(healthy)")
          #expect(healthy.lines.first?.hasPrefix("waiting for the agent to answer: OK") == true)
          #expect(healthy.lines.dropLast(2).allSatisfy { $0.contains(": OK") }, "\(healthy)")
          #expect(healthy.out.hasSuffix("\nhealthy: all 12 hold\n"), "\(healthy)")
        }
        nodes[2].kill()
        for node in nodes.prefix(2) {
          try await eventually("the missing voter is reported") {
            let unhealthy = try await node.run("health", "-o", "json")
            let answer = try JSONDecoder().decode(HealthOutput.self, from: Data(unhealthy.out.utf8))
            let failing = answer.assertions.filter { !$0.holds }.map(\.id)
            return unhealthy.code == 1 && !answer.healthy && failing == ["voters"]
          }
        }
        let late = try await nodes[1].run("health", "--wait", "--timeout", "1s")
        #expect(late.code == 7, "\(late)")
        #expect(late.err.contains("timed out waiting for all voters in contact"), "\(late)")
        #expect(late.lines.count == 14, "all are shown: \(late)")
        #expect(late.out.contains("able to write: FAIL (not n3"), "\(late)")
        #expect(late.lines.suffix(2).first?.hasPrefix("NOT HEALTHY: ") == true, "\(late)")

        let waiting = try nodes[1].startCommand("health", "--wait", "--timeout", "60s")
        try await nodes[2].start()
        let healthy = try await waiting.result()
        #expect(healthy.code == 0, "\(healthy)")
        // Each assertion is printed once, and the last to become true comes last.
        #expect(healthy.lines.count == 14 && Set(healthy.lines).count == 14, "\(healthy)")
        #expect(try await nodes[2].stop() == 0)
        let down = try await nodes[2].run("health")
        #expect(down.code == 1)
        #expect(
          down.lines.first?.hasPrefix(
            "waiting for the agent to answer: FAIL (muster is not running")
            == true)
      }
    }

    @Test("On healthy nodes doctor finds no failure, and warns of a stopped peer")
    func well() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        for node in nodes + [worker] {
          let found = try await node.run("doctor")
          #expect(found.code == 0, "\(found)")
          #expect(!found.out.contains("fail  "), "\(found)")
          let key = try String(contentsOfFile: node.data + "/identity/node.key", encoding: .utf8)
          let secret = try #require(key.split(separator: "\n").dropFirst().first)
          #expect(!found.out.contains(secret))
        }
        let list = try await nodes[0].succeed("doctor", "--list")
        #expect(list.split(separator: "\n").count >= 25)
        #expect(try await nodes[0].run("doctor", "--check", "nonsense").code == 2)
        nodes[2].kill()
        try await eventually("doctor warns that n3 is unreachable") {
          let found = try await nodes[0].run("doctor")
          return found.out.contains("warn  MU-NET-04") && found.out.contains("warn  MU-NET-05")
            && found.out.contains("warn  MU-HA-01") && found.code == 0
        }
        let stale = try await nodes[2].run("doctor", "--all")
        #expect(stale.code == 1, "\(stale)")
        for line in ["fail  MU-SYS-01", "warn  MU-DIR-06", "pass  MU-LOG-01", "pass  MU-NET-04"] {
          #expect(stale.out.contains(line), "\(line): \(stale)")
        }
      }
    }

    private struct DamageCase: Sendable {
      var id: String
      var level = "fail"
      var change: @Sendable (String) throws -> Void
      init(
        _ id: String, _ level: String = "fail",
        _ change: @escaping @Sendable (String) throws -> Void
      ) {
        self.id = id
        self.level = level
        self.change = change
      }
    }

    private static func mode(_ path: String, _ mode: Int) throws {
      try FileManager.default.setAttributes([.posixPermissions: mode], ofItemAtPath: path)
    }

    private static func write(_ text: String, _ path: String) throws {
      let there = try? FileManager.default.attributesOfItem(atPath: path)
      try Data(text.utf8).write(to: URL(fileURLWithPath: path))
      try mode(path, there?[.posixPermissions] as? Int ?? 0o600)
    }

    private static let controlPlaneDamage = [
      DamageCase("MU-DIR-01") { try FileManager.default.removeItem(atPath: $0) },
      DamageCase("MU-DIR-02") { try mode($0, 0o755) },
      DamageCase("MU-DIR-03") { try mode($0 + "/identity/node.key", 0o644) },
      DamageCase("MU-DIR-07", "warn") { try write("{}", $0 + "/join.json") },
      DamageCase("MU-DIR-08", "warn") {
        try FileManager.default.createDirectory(
          atPath: $0 + "/log.damaged-1", withIntermediateDirectories: false)
      },
      DamageCase("MU-DIR-09") { try write("cluster-port: [", $0 + "/agent.yaml") },
      DamageCase("MU-ID-01") { try write("{\"cluster\":", $0 + "/identity/node.json") },
      DamageCase("MU-ID-02") {
        try FileManager.default.removeItem(atPath: $0 + "/identity/node.key")
      },
      DamageCase("MU-LOG-01") { try FileManager.default.removeItem(atPath: $0 + "/log") },
      DamageCase("MU-LOG-01") {
        let file = try FileHandle(forUpdating: URL(fileURLWithPath: $0 + "/log/data.mdb"))
        try file.write(contentsOf: Data(repeating: 0xa5, count: 8192))
        try file.close()
      },
      DamageCase("MU-LOG-02") {
        let path = $0 + "/identity/node.json"
        let text = try String(contentsOfFile: path, encoding: .utf8)
        let node = try #require(text.split(separator: "\"node\":\"").last?.prefix(16))
        try write(text.replacingOccurrences(of: node, with: "00000000000000aa"), path)
      },
      DamageCase("MU-K8S-01") { try write("no key\n", $0 + "/kubernetes/ca.key") },
      DamageCase("MU-K8S-02") { try write("users: []\n", $0 + "/kubeconfig") },
    ]

    private static let workerDamage = [
      DamageCase("MU-PRX-01") { try write("tcp: {", $0 + "/args/traefik/provider.yaml") },
      DamageCase("MU-PRX-02", "warn") {
        let path = $0 + "/args/traefik/provider.yaml"
        let text = try String(contentsOfFile: path, encoding: .utf8)
        try write(text.replacingOccurrences(of: ":16443", with: ":16444"), path)
      },
      DamageCase("MU-PRX-03") {
        try write("--refresh-interval abc\n", $0 + "/args/apiserver-proxy")
      },
      DamageCase("MU-PRX-04") { try FileManager.default.removeItem(atPath: $0 + "/worker.json") },
    ]

    /// Returns the mode and a hash of each file in a directory, except lock.mdb, where readers
    /// of the log register.
    private func fileStates(_ directory: String) throws -> [String: String] {
      var states: [String: String] = [:]
      let names = FileManager.default.enumerator(atPath: directory)
      for case let name as String in names ?? .init() where !name.hasSuffix("lock.mdb") {
        let path = directory + "/" + name
        let attributes = try FileManager.default.attributesOfItem(atPath: path)
        let bytes = try? Data(contentsOf: URL(fileURLWithPath: path))
        states[name] = "\(attributes[.posixPermissions] ?? 0) \(bytes?.hashValue ?? 0)"
      }
      return states
    }

    @Test("On a stopped node doctor finds each kind of damage by its id, and changes nothing")
    func broken() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await node.admit(worker, worker: true)
        #expect(try await node.stop() == 0)
        #expect(try await worker.stop() == 0)
        let cases =
          Self.controlPlaneDamage.map { (node, $0) } + Self.workerDamage.map { (worker, $0) }
        for (number, (origin, damage)) in cases.enumerated() {
          let damaged = Node("p\(number)", origin.address, in: sandbox.directory)
          try FileManager.default.copyItem(atPath: origin.data, toPath: damaged.data)
          try damage.change(damaged.data)
          let before = try fileStates(damaged.data)
          let outcome = try await damaged.run("doctor", "--check", damage.id, "-o", "json")
          let diagnosis = try JSONDecoder().decode(DoctorOutput.self, from: Data(outcome.out.utf8))
          let finding = try #require(diagnosis.findings.first)
          #expect(
            finding.id == damage.id && finding.level == damage.level, "\(damage.id): \(outcome)")
          #expect(finding.fix?.isEmpty == false)
          #expect(outcome.code == (damage.level == "fail" ? 1 : 0), "\(outcome)")
          #expect(try fileStates(damaged.data) == before, "\(damage.id): doctor changed a file")
        }
      }
    }

    @Test("The command after \"fix:\" solves the problem")
    func fixes() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let agent = try #require(node.agent).id
        let tools = Program.executable.deletingLastPathComponent().path
        func runShell(_ command: String) async throws {
          let text = "export PATH=\(tools):$PATH MUSTER_DATA_DIR=\(node.data); \(command)"
          let outcome = try await Tool("sh", ["-c", text], sandbox.directory).result()
          #expect(outcome.code == 0, "\(command): \(outcome)")
        }
        for (id, damage) in [
          ("MU-DIR-02", "chmod 755 $MUSTER_DATA_DIR"),
          ("MU-DIR-03", "chmod 644 $MUSTER_DATA_DIR/kubeconfig $MUSTER_DATA_DIR/identity/*"),
          ("MU-DIR-06", "kill -STOP \(agent)"), ("MU-HA-09", "muster maintenance enter n1"),
          ("MU-TOK-01", "muster add-node --token-ttl 30h; muster add-node --token-ttl 30h"),
        ] {
          try await runShell(damage)
          let found = try await node.run("doctor", "--check", id)
          let fix = found.lines.first { $0.hasPrefix("      fix: ") }?.dropFirst(11)
          try await runShell(String(try #require(fix, "\(found)")))
          let after = try await node.run("doctor", "--check", id)
          #expect(after.out.hasPrefix("pass  \(id)"), "\(fix ?? ""): \(after)")
        }
      }
    }

    @Test("On a removed node doctor reports the removal, and no problem that follows from it")
    func removed() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try await nodes[0].succeed("remove-node", "n2", "--force", "--reason", "sold")
        for isRunning in [true, false] {
          try await eventually("n2 knows that it was removed") {
            try await nodes[1].run("doctor", "--check", "ID-04").code == 1
          }
          if !isRunning { #expect(try await nodes[1].stop() == 0) }
          let found = try await nodes[1].run("doctor", "-o", "json")
          let diagnosis = try JSONDecoder().decode(DoctorOutput.self, from: Data(found.out.utf8))
          let wrong = diagnosis.findings.filter { ["fail", "warn"].contains($0.level) }.map(\.id)
          #expect(Set(wrong).isSubset(of: ["MU-ID-04", "MU-SYS-01", "MU-DIR-06"]), "\(wrong)")
        }
      }
    }

    @Test("For a worker with --no-proxy doctor does not check the proxy's port")
    func withoutProxy() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let worker = sandbox.addNode("w1")
        worker.flags = ["--no-proxy"]
        try await worker.start()
        try await node.admit(worker, worker: true)
        let outcome = try await worker.run("doctor", "--check", "MU-NET-03")
        #expect(outcome.code == 0 && outcome.out.contains("listens on 25000"), "\(outcome)")
        #expect(!outcome.out.contains("16443"), "\(outcome)")
        #expect(try await node.run("doctor", "--check", "MU-NET-03").out.contains("16443"))
      }
    }

    @Test("A port in use is reported with the process that has it")
    func port() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        #expect(try await node.stop() == 0)
        let other = Node("n2", node.address, in: sandbox.directory)
        try other.launch()
        defer { other.kill() }
        let holder = try #require(other.agent).id
        try await eventually("the other agent's process is named") {
          let outcome = try await node.run("doctor", "--check", "MU-NET-03")
          return outcome.code == 1 && outcome.out.contains("by pid \(holder) (muster)")
        }
      }
    }
  }
}
