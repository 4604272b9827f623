// Nodes are restarted one after another while clients send requests.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("A rolling restart under load")
  struct RollingRestartTests {
    @Test("fails no request with SIGTERM, loses no event with SIGKILL, and duplicates none")
    func rolling() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let clients = (0..<6).map { Appender(nodes, from: $0 % 3) }
        func committed() -> Int { clients.reduce(0) { $0 + $1.currentResults.acknowledged.count } }
        func restartEach(after stop: (Node) async throws -> Void) async throws {
          for node in nodes {
            let before = committed()
            try await eventually("clients are served") { committed() > before + 20 }
            try await stop(node)
            try await node.start()
            // The manual requires this before the next restart.
            try await node.succeed("status", "--wait-available", "--timeout", "60s")
            let status = try await node.status()
            let leader = nodes.first { $0.name == status.leader }
            #expect(try await leader?.status().highAvailability == true, "after \(node.name)")
          }
        }
        try await restartEach { node in
          let code = try await node.stop()
          #expect(code == 0)
        }
        let failures = clients.flatMap(\.currentResults.failures)
        #expect(failures.isEmpty, "\(failures.prefix(3))")
        try await restartEach { $0.kill() }
        var acknowledged: [String] = []
        for client in clients {
          let record = await client.finish()
          #expect(record.timedOut.isEmpty, "\(record.failures.suffix(3))")
          acknowledged += record.acknowledged
        }
        for node in nodes {
          try await node.succeed("status", "--wait-ready", "--timeout", "40s")
          var times: [String: Int] = [:]
          for event in try await node.events() where event.type == "token.issued" {
            times[event.commandId, default: 0] += 1
          }
          #expect(acknowledged.allSatisfy { times[$0] == 1 }, "on \(node.name)")
          #expect(times.values.allSatisfy { $0 == 1 }, "on \(node.name)")
        }
      }
    }
  }
}
