// Metrics as a Prometheus reads them, and the alerts and the dashboard that are made of them.

import Foundation
import Testing

extension Program {
  @Suite(
    "Monitoring",
    .enabled(if: FileManager.default.isExecutableFile(atPath: "/usr/bin/curl"), "no curl here"))
  struct MonitoringTests {
    private static let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent().deletingLastPathComponent()
    private static let directory = root.appending(path: "tools/packaging/examples/monitoring")

    /// Prometheus' program to check rules: the one in PROMTOOL, in PATH, or from tools/test.
    static let promtool: String? = {
      let environment = ProcessInfo.processInfo.environment
      let directories = (environment["PATH"] ?? "/usr/bin").split(separator: ":").map(String.init)
      let paths =
        [environment["PROMTOOL"]].compactMap { $0 }
        + (directories + [root.path + "/.build/tools"]).map { $0 + "/promtool" }
      return paths.first { FileManager.default.isExecutableFile(atPath: $0) }
    }()

    /// Returns the page of a server, and the status code of its answer.
    private func page(
      _ url: String, _ options: [String] = [], on node: Node
    ) async throws -> (code: String, text: String) {
      let words =
        Array(node.launcher.dropFirst())
        + ["curl", "--silent", "--write-out", "\n%{http_code}", url] + options
      let answer = try await Tool(words[0], Array(words.dropFirst()), node.directory).result().out
      let end = answer.lastIndex(of: "\n") ?? answer.startIndex
      return (String(answer[end...].dropFirst()), String(answer[..<end]))
    }

    /// Returns the names of the metrics of a page that have a help text and a type.
    private func names(in page: String) -> Set<String> {
      let described = page.matches(of: /# HELP (\w+) .+\n# TYPE (\w+) (gauge|counter|histogram)\n/)
      return Set(described.filter { $0.1 == $0.2 }.map { String($0.1) })
    }

    @Test("Agents serve every metric that the alerts and the dashboard use, described and typed")
    func everyMetricIsServed() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let worker = sandbox.addNode("w1")
        for node in [node, worker] {
          node.flags = ["--metrics", "\(node.address):25001"]
          if node === worker { node.flags += ["--kubernetes", sandbox.directory.path] }
          try await node.start()
        }
        try await node.admit(worker, worker: true)
        // The first client founds the datastore.
        let etcd = try await page(
          "http://localhost/metrics", ["--unix-socket", node.data + "/datastore.sock"], on: node)
        #expect(names(in: etcd.text).contains("etcd_server_has_leader"), "\(etcd)")
        var served: Set<String> = []
        for node in [node, worker] {
          let url = "http://\(node.address):25001/metrics"
          let answer = try await page(url, on: node)
          #expect(answer.code == "200")
          let values = answer.text.split(separator: "\n").filter { !$0.hasPrefix("#") }
            .map { String($0.prefix { $0 != " " && $0 != "{" }) }
          let described = names(in: answer.text)
          #expect(Set(values.map(Self.withoutSuffix)).subtracting(described).isEmpty)
          served.formUnion(described)
          #expect(try await page("http://\(node.address):25001/v1/status", on: node).code == "404")
          guard let promtool = Self.promtool else { continue }
          let file = sandbox.directory.appending(path: "metrics")
          try (answer.text + "\n").write(to: file, atomically: true, encoding: .utf8)
          let check = try await Tool(
            "sh", ["-c", "\"$0\" check metrics <\"$1\"", promtool, file.path], sandbox.directory
          ).result()
          #expect(check.code == 0, "\(check)")
        }
        for name in ["alerts.yaml", "dashboard.json"] {
          let text = try String(contentsOf: Self.directory.appending(path: name), encoding: .utf8)
          let used = Set(text.matches(of: /muster_\w+/).map { Self.withoutSuffix(String($0.0)) })
          #expect(used.count > 10 && used.subtracting(served).isEmpty, "\(name)")
        }
      }
    }

    /// Returns the name of the histogram that a value belongs to; other names are unchanged.
    private static func withoutSuffix(_ name: String) -> String {
      name.replacing(/_(bucket|sum|count)$/, with: "")
    }

    @Test(
      "The alerts can be loaded, and tell what they should",
      .enabled(if: promtool != nil, "promtool is missing: run tools/test, or set PROMTOOL"))
    func alerts() async throws {
      let promtool = try #require(Self.promtool)
      try await withSandbox { sandbox in
        for (words, name) in [
          (["check", "rules"], "alerts.yaml"), (["test", "rules"], "alerts.test.yaml"),
        ] {
          let path = Self.directory.appending(path: name).path
          let outcome = try await Tool(promtool, words + [path], sandbox.directory).result()
          #expect(outcome.code == 0, "\(outcome)")
        }
      }
    }

    @Test("An address that is taken is reported, and the agent serves without it")
    func takenPort() async throws {
      try await withSandbox { sandbox in
        let first = sandbox.addNode("n1")
        let second = sandbox.addNode("n2")
        for node in [first, second] {
          node.flags = ["--metrics", "\(first.address):25001"]
          try await node.start()
        }
        let message = "no metrics on \(first.address):25001"
        try await eventually("the second agent reports it") { second.log.contains(message) }
        #expect(!first.log.contains(message))
        #expect(try await second.run("status").code == 0)
      }
    }

    @Test(
      "Where other machines can read the metrics, they need the node's token",
      .needsNetworkNamespaces)
    func token() async throws {
      let network = try #require(TestNetwork())
      defer { network.remove() }
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1", try network.add(1))
        node.flags = ["--metrics", "\(node.address):25001"]
        try await node.start()
        let path = node.data + "/metrics-token"
        let token = try String(contentsOfFile: path, encoding: .utf8).dropLast()
        let mode = try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions]
        #expect(token.count == 64 && mode as? Int == 0o600 && !node.log.contains(token))
        func code(_ header: String) async throws -> String {
          let url = "http://\(node.address):25001/metrics"
          return try await page(url, ["--header", header], on: node).code
        }
        for wrong in ["Accept: */*", "Authorization: Bearer", "Authorization: Bearer \(token)0"] {
          #expect(try await code(wrong) == "401", "\(wrong)")
        }
        #expect(try await code("Authorization: Bearer \(token)") == "200")
        // An operator may give all nodes the same token.
        try "secret-of-all-nodes\n".write(toFile: path, atomically: false, encoding: .utf8)
        #expect(try await node.stop() == 0)
        try await node.start()
        #expect(try await code("Authorization: Bearer secret-of-all-nodes") == "200")
      }
    }
  }
}
