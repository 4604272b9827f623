// `muster incidents` on real agents, on a dead node's directory and on an export.

import Foundation
import Testing

extension Program {
  @Suite struct IncidentCommandTests {
    private struct List: Decodable {
      struct Row: Decodable, Equatable {
        var id: UInt64
        var impact: String
        var nodes: [String]
        var endedBy: String?
      }
      var incidents: [Row]
    }

    private func rows(_ node: Node, _ arguments: String...) async throws -> [List.Row] {
      let result = try await node.run(["incidents", "-o", "json"] + arguments)
      return try JSONDecoder().decode(List.self, from: Data(result.out.utf8)).incidents
    }

    @Test("A dead server is one incident, the same on every node and in every copy of the log")
    func deadServer() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        #expect(try await rows(nodes[0]).isEmpty)
        nodes[2].kill()
        try await eventually("an incident is open") { try await !rows(nodes[0]).isEmpty }
        try await nodes[2].start()
        try await eventually("it has ended") { try await rows(nodes[0]).last?.endedBy != nil }
        let found = try await rows(nodes[0], "--since", "1h")
        let row = try #require(found.first)
        #expect(found.count == 1 && row.nodes == ["n3"] && row.endedBy == "n3 came back")
        #expect(row.impact.hasPrefix("no high availability"))

        let story = try await nodes[0].succeed("incidents", "\(row.id)")
        #expect(
          story.hasPrefix("incident \(row.id): n3 ") && story.contains("first sign"), "\(story)")
        let unknown = try await nodes[0].run("incidents", "1")
        #expect(unknown.code == 2 && unknown.err.contains("muster incidents --all"), "\(unknown)")
        try await eventually("n2 has the same") { try await rows(nodes[1]) == found }
        let file = sandbox.directory.appendingPathComponent("night.muster").path
        try await nodes[0].succeed("export", file)
        for node in nodes { node.kill() }
        #expect(try await rows(nodes[0]) == found)
        #expect(try await rows(nodes[0], "--file", file) == found)
        #expect(try await nodes[0].run("incidents").err.contains("what happened later is unknown"))
      }
    }
  }
}
