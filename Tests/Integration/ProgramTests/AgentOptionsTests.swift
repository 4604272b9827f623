import Foundation
import Testing

extension Program {
  @Suite("agent-options")
  struct AgentOptionsTests {
    @Test("Each value has its origin, with and without an agent, and edits wait for a restart")
    func origins() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let file = sandbox.directory.path + "/a.yaml"
        func write(_ text: String) throws {
          try text.write(toFile: file, atomically: true, encoding: .utf8)
        }
        func expect(_ lines: [String], _ flags: String...) async throws {
          let text = try await node.run(["agent-options"] + flags).out.replacing(/\ +/, with: " ")
          for line in lines { #expect(text.contains("\n" + line)) }
        }
        try write("name: file\nhook-timeout: 9s\nfailure-domain: file\nclusterport: 1\n")
        node.flags = [
          "--config", file, "--no-proxy", "--datastore-port", "19002", "--peer", "a=127.0.0.8",
          "--peer", "b=127.0.0.9",
        ]
        node.environment = ["MUSTER_NAME": "variable", "MUSTER_FAILURE_DOMAIN": "rack"]
        try await node.start()
        try await expect([
          "name flag n1", "no-proxy flag true", "datastore-port flag 19002",
          "peer flag a=127.0.0.8,b=127.0.0.9", "failure-domain MUSTER_FAILURE_DOMAIN rack",
          "hook-timeout a.yaml:2 9s", "cluster-port default 25000", "unknown key: \(file):4:",
        ])
        #expect(try await node.succeed("config").contains("client-key-data"))
        try write("cluster-port: many\n")
        try await expect(["after a restart: the agent fails: \(file):1:"])
        try write("hook-timeout: 8s\nkubernetes: bin\n")
        try await expect(["hook-timeout a.yaml:2 9s", "after a restart: hook-timeout is 8s"])
        try await expect(["kubernetes a.yaml:2 \(sandbox.directory.path)/bin"], "--config", file)
        node.kill()
        try await expect(["name recorded n1", "datastore-port recorded 19002"])
      }
    }

    @Test("doctor and agent-options refuse the files that the agent refuses, in its words")
    func refusals() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await node.admit(worker, worker: true)
        let file = node.data + "/agent.yaml"
        func verdicts(_ line: String) async throws -> (CommandResult, CommandResult) {
          try line.write(toFile: file, atomically: true, encoding: .utf8)
          return (
            try await node.run("doctor", "--check", "DIR-09"), try await node.run("agent-options")
          )
        }
        // The running agent has the flag --name, which takes precedence.
        var (doctor, show) = try await verdicts("name: other")
        #expect(doctor.code == 0 && show.code == 0, "\(doctor) \(show)")
        (doctor, show) = try await verdicts("metrics: 25001")
        #expect(doctor.code == 1 && show.code == 2, "\(doctor) \(show)")
        #expect(try await node.stop() == 0)
        for line in ["name: other", "log-level: loud", "backup: every 6h", "cluster-port: 19001"] {
          (doctor, show) = try await verdicts(line)
          let agent = try await node.run("agent")
          #expect(agent.code == 2 && show.code == 2 && show.err.hasSuffix(agent.err), "\(show)")
          #expect(doctor.code == 1 && doctor.out.contains(agent.err.dropFirst(7)), "\(doctor)")
        }
        // The agent waits for an address that the machine does not have yet.
        (doctor, show) = try await verdicts("listen: 192.0.2.1")
        #expect(doctor.code == 0 && show.code == 0, "\(doctor) \(show)")
        try FileManager.default.moveItem(atPath: file, toPath: node.data + "/agent.yml")
        try await node.start()
        for words in [["doctor", "--check", "DIR-09"], ["agent-options"], ["status"]] {
          #expect(try await node.run(words).out.contains("agent.yml is not read"), "\(words)")
        }
      }
    }
  }
}
