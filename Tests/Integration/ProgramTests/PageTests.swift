// The URLs of the history page: who may read them, and that none of them accepts changes.

import Foundation
import Testing

extension Program {
  @Suite(
    "The history page under /ui",
    .enabled(if: FileManager.default.isExecutableFile(atPath: "/usr/bin/curl"), "no curl here"))
  struct PageTests {
    /// An HTTP response. `head` contains the status line and the headers in lower case.
    private struct PageResponse {
      var status: String
      var head: String
      var body: String
    }

    private func curl(_ arguments: String..., on sandbox: Sandbox) async throws -> PageResponse {
      let process = Process()
      let out = Pipe()
      process.executableURL = URL(fileURLWithPath: "/usr/bin/curl")
      process.arguments = ["--silent", "--insecure", "--include", "--max-time", "30"] + arguments
      process.standardOutput = out
      try process.run()
      let text = String(decoding: out.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
      process.waitUntilExit()
      let parts = text.components(separatedBy: "\r\n\r\n")
      return PageResponse(
        status: String(text.split(separator: " ").dropFirst().first ?? ""),
        head: parts[0].lowercased(), body: parts.dropFirst().joined(separator: "\r\n\r\n"))
    }

    private func newLink(_ node: Node) async throws -> String {
      try await node.succeed("ui").trimmingCharacters(in: .whitespacesAndNewlines)
    }

    @Test("Only the socket, a control-plane node's key or a link opens the page")
    func readers() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let stranger = try await sandbox.startNode("n2")
        let worker = try await sandbox.startNode("w1")
        try await node.admit(worker, worker: true)
        let page = "https://\(node.address):25000/ui/"
        for path in [
          page, page + "events", page + "?key=", page + "?key=\(String(repeating: "0", count: 32))",
        ] {
          let answer = try await curl(path, on: sandbox)
          #expect(answer.status == "403" && !answer.body.contains("cluster.formed"), "\(path)")
        }
        let local = try await curl(
          "--unix-socket", node.data + "/agent.sock", "http://localhost/ui/", on: sandbox)
        #expect(local.status == "200" && local.body.contains("cluster.formed"))
        #expect(local.head.contains("content-security-policy: default-src 'none'; script-src"))
        #expect(local.head.contains("frame-ancestors 'none'"))
        for path in ["/ui/", "/ui/events", "/v1/events"] {
          func status(withKeyOf other: Node) async throws -> String {
            let directory = other.data + "/identity"
            return try await curl(
              "--cert", directory + "/node.crt", "--key", directory + "/node.key", "--max-time",
              "2",
              "https://\(node.address):25000\(path)", on: sandbox
            ).status
          }
          #expect(try await status(withKeyOf: node) == "200", "\(path)")
          #expect(try await status(withKeyOf: worker) == "403", "\(path)")
          #expect(try await status(withKeyOf: stranger) == "403", "\(path)")
        }
        for method in ["POST", "PUT", "DELETE"] {
          let answer = try await curl("--request", method, page, on: sandbox)
          #expect(answer.status == "404" || answer.status == "405")
        }
        // Links can be created only on the machine itself.
        let remote = try await curl(
          "--request", "POST", "https://\(node.address):25000/v1/ui/link", on: sandbox)
        #expect(remote.status == "404")
        let refused = try await worker.run("ui")
        #expect(refused.code == 6 && refused.err.contains("w1 is a worker"))
      }
    }

    @Test("A link works once, and sets a cookie that scripts and other sites cannot use")
    func link() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let outcome = try await node.run("ui")
        let link = outcome.out.trimmingCharacters(in: .whitespacesAndNewlines)
        let start = "https://\(node.address):25000/ui/?key="
        try #require(link.hasPrefix(start))
        let secret = String(link.dropFirst(start.count))
        #expect(secret.count == 32 && secret.allSatisfy(\.isHexDigit))
        #expect(outcome.err.contains("once, within 5 minutes") && !outcome.err.contains(secret))
        let opened = try await curl(link, on: sandbox)
        #expect(opened.status == "303" && opened.head.contains("\r\nlocation: /ui/\r\n"))
        #expect(opened.head.contains("cache-control: no-store"))
        let cookie = try #require(
          opened.head.components(separatedBy: "\r\n").first { $0.hasPrefix("set-cookie: ") })
        for word in ["httponly", "secure", "samesite=strict", "path=/ui/", "max-age=43200"] {
          #expect(cookie.contains("; " + word))
        }
        #expect(!cookie.contains(secret))
        let value = String(cookie.dropFirst("set-cookie: ".count).prefix { $0 != ";" })
          .replacingOccurrences(of: "__secure", with: "__Secure")
        let page = "https://\(node.address):25000/ui/"
        #expect(try await curl("--cookie", "a=b; " + value, page, on: sandbox).status == "200")
        #expect(try await curl("--cookie", value + "0", page, on: sandbox).status == "403")
        // The cookie is valid only for the page.
        let other = "https://\(node.address):25000/v1/events"
        #expect(try await curl("--cookie", value, other, on: sandbox).status == "403")
        #expect(try await curl(link, on: sandbox).status == "403")
        let second = try await self.newLink(node)
        #expect(second != link)
        #expect(try await node.stop() == 0)
        try await node.start()
        #expect(try await curl(second, on: sandbox).status == "403")
        #expect(try await curl("--cookie", value, page, on: sandbox).status == "403")
        #expect(!node.log.contains(secret) && !node.log.contains("key="))
        #expect(try await !node.succeed("events", "-o", "json").contains(secret))
      }
    }

    @Test("The event stream starts or resumes at any index, and reports the leader")
    func stream() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        for _ in 0..<3 { try await node.succeed("add-node") }
        let events = try await node.events()
        func stream(_ query: String, _ arguments: [String], until expected: String) async throws
          -> String
        {
          let file = sandbox.directory.appendingPathComponent(UUID().uuidString)
          let process = Process()
          process.executableURL = URL(fileURLWithPath: "/usr/bin/curl")
          process.arguments =
            [
              "--silent", "--no-buffer", "--output", file.path, "--unix-socket",
              node.data + "/agent.sock",
            ] + arguments + ["http://localhost/ui/events\(query)"]
          try process.run()
          defer {
            kill(process.processIdentifier, SIGKILL)
            process.waitUntilExit()
          }
          var text = ""
          try await eventually("the stream contains \(expected)") {
            text = (try? String(contentsOf: file, encoding: .utf8)) ?? ""
            return text.contains(expected)
          }
          return text
        }
        func ids(_ text: String) -> [UInt64] {
          text.split(separator: "\n").filter { $0.hasPrefix("id: ") }.compactMap {
            UInt64($0.dropFirst(4))
          }
        }
        let last = try #require(events.last).index
        let all = try await stream("", [], until: "id: \(last)\n")
        #expect(ids(all) == Array(1...last))
        #expect(all.contains("event: pulse\ndata: {") && all.contains("\"leader\":\"n1\""))
        let some = try await stream("?after=\(last - 2)", [], until: "id: \(last)\n")
        #expect(ids(some) == [last - 1, last])
        let resumed = try await stream(
          "?after=1", ["--header", "Last-Event-ID: \(last - 1)"], until: "id: \(last)\n")
        #expect(ids(resumed) == [last])
      }
    }
  }
}
