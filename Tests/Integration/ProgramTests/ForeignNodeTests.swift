// Members that request more than they are allowed to.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite(
    "Unauthorized requests",
    .enabled(if: FileManager.default.isExecutableFile(atPath: "/usr/bin/curl"), "no curl here"))
  struct ForeignNodeTests {
    /// Sends a handwritten join request with the node's key, and returns the answer.
    private func postJoin(
      _ node: Node, at host: Node, id: String, token: String, role: String, clock: Int64,
      version: String = "0.7.0"
    ) async throws -> String {
      let milliseconds = UInt64(Date().timeIntervalSince1970 * 1000)
      var command = String(milliseconds, radix: 16)
      command = String(repeating: "0", count: 12 - command.count) + command
      command += UUID().uuidString.replacingOccurrences(of: "-", with: "").lowercased().prefix(20)
      let body = """
        {"command": "\(command)", "token": "\(token)", "node": "\(id)", "name": "\(node.name)", \
        "role": "\(role)", "clusterAddress": "\(node.address):25000", \
        "datastoreAddress": "\(node.address):19001", "extraAddresses": [], "failureDomain": "1", \
        "version": "\(version)", "eventFormat": 1, "newestEventFormat": 6, "clock": \(clock), \
        "dryRun": false}
        """
      return try await node.post(body, to: host, "/v1/join")
    }

    @Test("A release before 0.7.0 cannot join, and spends no invitation")
    func outdated() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let n2 = try await sandbox.startNode("n2")
        let id = try #require(try await n2.status().nodes.first?.id)
        let string = try await n1.invitation()
        for role in ["worker", "control-plane"] {
          let answer = try await postJoin(
            n2, at: n1, id: id, token: String(string.split(separator: "/")[1]), role: role,
            clock: Int64(Date().timeIntervalSince1970 * 1000), version: "0.6.0")
          #expect(answer.contains("n2 runs a release of muster before 0.7.0"), "\(answer)")
          #expect(answer.contains("install muster 0.7.0 on all nodes"), "\(answer)")
        }
        try await n2.succeed("join", string)
      }
    }

    @Test("A worker that asks to join as a control-plane node does not get the CA's key")
    func worker() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let w1 = try await sandbox.startNode("w1")
        try await n1.admit(w1, worker: true)
        let id = try #require(try await n1.status().nodes.first { $0.name == "w1" }?.id)
        let string = try await n1.invitation("--uses", "0")
        let now = Int64(Date().timeIntervalSince1970 * 1000)
        for token in [String(string.split(separator: "/")[1]), String(repeating: "0a", count: 16)] {
          let answer = try await postJoin(
            w1, at: n1, id: id, token: token, role: "control-plane", clock: now)
          #expect(answer.contains("not-allowed"), "\(answer)")
          #expect(!answer.contains("PRIVATE KEY"))
        }
        // The difference to an extreme clock value must not overflow and end the agent.
        for clock in [Int64.min, .max] {
          let answer = try await postJoin(
            w1, at: n1, id: id, token: "x", role: "worker", clock: clock)
          #expect(answer.contains("clocks"), "\(answer)")
        }
        #expect(try await n1.status().nodes.map(\.role).filter { $0 == "worker" }.count == 1)
      }
    }
  }
}
