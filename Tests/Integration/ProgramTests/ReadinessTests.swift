// Agents on machines with an API server, here a stub. The log records whether the server is ready,
// and each node's proxy forwards to the ready ones.

import Foundation
import Testing

extension Program {
  @Suite("API servers beside the agents", .serialized, .timeLimit(.minutes(10)))
  struct ReadinessTests {
    /// An HTTPS server that answers with its name, and with the status code in its file.
    private final class APIServerStub {
      let node: Node
      private let file: URL
      private let tool: Tool
      var endpoint: String { node.address + ":6443" }

      private static let program = """
        import http.server, signal, ssl, sys
        signal.pthread_sigmask(signal.SIG_SETMASK, [])
        address, name, folder = sys.argv[1:4]
        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = 'HTTP/1.1'
            def do_GET(self):
                body = name.encode()
                code = int(open(folder + '/' + name + '.code').read())
                if code in (0, 403) and self.headers['User-Agent'] != 'muster-proxy':
                    with open(folder + '/' + name + '.code.probes', 'ab') as probes:
                        code = code or (200 if probes.tell() % 2 else 503)
                        probes.write(b'.')
                self.send_response(code or 200)
                self.send_header('Content-Length', str(len(body)))
                self.end_headers()
                self.wfile.write(body)
            def log_message(self, *_): pass
        server = http.server.ThreadingHTTPServer((address, 6443), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder + '/tls.crt', folder + '/tls.key')
        server.socket = context.wrap_socket(
            server.socket, server_side=True, do_handshake_on_connect=False)
        server.serve_forever()
        """

      init(beside node: Node) throws {
        self.node = node
        file = node.directory.appendingPathComponent(node.name + ".code")
        try "200".write(to: file, atomically: true, encoding: .utf8)
        tool = try Tool(
          "python3", ["-c", Self.program, node.address, node.name, node.directory.path],
          node.directory)
        node.flags += ["--apiserver-endpoint", endpoint]
      }

      func setStatusCode(_ code: Int) throws {
        try "\(code)".write(to: file, atomically: true, encoding: .utf8)
      }
      /// Answers the agent's probes with 503 and 200 in turn.
      func flap() throws { try setStatusCode(0) }
      /// The number of the agent's probes that got 403, or came after `flap`.
      var probes: Int { FileManager.default.contents(atPath: file.path + ".probes")?.count ?? 0 }
      func end() { tool.end() }
    }

    private func createCertificate(_ directory: URL) async throws {
      let result = try await Tool(
        "openssl",
        [
          "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days",
          "2", "-subj", "/CN=kubernetes", "-keyout", directory.path + "/tls.key", "-out",
          directory.path + "/tls.crt",
        ], directory
      ).result()
      try #require(result.code == 0, "\(result)")
    }

    /// Returns whether the log has the server of `name` as ready: `yes` or `no`.
    private func recordedReadiness(_ node: Node, _ name: String) async throws -> String {
      let outcome = try await node.run("blame", "nodes.\(name).apiserverReady")
      let words = outcome.out.split(separator: " ")
      return words.firstIndex(of: "=").map { String(words[$0 + 1]) } ?? ""
    }

    @Test("the log, the workers' lists and each node's proxy follow their readiness")
    func follows() async throws {
      try await withSandbox { sandbox in
        try await createCertificate(sandbox.directory)
        let n1 = sandbox.addNode("n1")
        let n2 = sandbox.addNode("n2")
        let servers = [try APIServerStub(beside: n1), try APIServerStub(beside: n2)]
        defer { for server in servers { server.end() } }
        try await n1.start()
        try await n2.start()
        try await n1.admit(n2)
        let worker = try await sandbox.startNode("w1")
        try await n1.admit(worker, worker: true)
        let file = worker.data + "/args/traefik/provider.yaml"
        func lists(_ servers: [APIServerStub]) -> Bool {
          let text = (try? String(contentsOfFile: file, encoding: .utf8)) ?? ""
          let found = text.split(separator: "\n").filter { $0.contains("address:") }
          return found.count == servers.count
            && servers.allSatisfy { server in found.contains { $0.hasSuffix(server.endpoint) } }
        }
        func events(of node: Node) async throws -> Int {
          try await n1.succeed("events", "-o", "json", "--type", "endpoint", "--node", node.name)
            .split(separator: "\n").count
        }
        try await eventually("both are recorded as ready") {
          let both = (try await recordedReadiness(n1, "n1"), try await recordedReadiness(n1, "n2"))
          return both.0 == "yes" && both.1 == "yes"
        }
        try await eventually("the worker lists both") { lists(servers) }
        #expect(n1.log.contains("is not of this cluster's Kubernetes CA"))
        #expect(try await n1.succeed("status").contains("kubernetes: 2 of 2 api servers ready"))
        // A server that refuses the agent's request (403) is ready. One that fails (500) is not.
        let before = try await events(of: n2)
        try servers[1].setStatusCode(403)
        // Probes are two seconds apart, so these take longer than a change has to last.
        try await eventually("seven probes", within: .seconds(120)) { servers[1].probes >= 7 }
        #expect(try await recordedReadiness(n1, "n2") == "yes")
        try servers[1].setStatusCode(500)
        try await eventually("n2's is recorded as not ready") {
          try await recordedReadiness(n1, "n2") == "no"
        }
        #expect(try await events(of: n2) == before + 1)
        try await eventually("the worker's list omits it") { lists([servers[0]]) }
        // n2's own proxy forwards to the remaining server.
        let proxied = try await Tool(
          "curl", ["-sk", "-m", "20", "https://\(n2.address):16443/who"], sandbox.directory
        ).result()
        #expect(proxied.out == "n1", "\(proxied)")
        try servers[1].setStatusCode(200)
        try await eventually("n2's is recorded as ready again") {
          try await recordedReadiness(n1, "n2") == "yes"
        }
        #expect(try await events(of: n2) == before + 2)
        try await eventually("the worker's list has it again") { lists(servers) }
        // A stopped server counts as not ready, too. The record of n2's server stays.
        servers[0].end()
        try await eventually("n1's is recorded as not ready") {
          try await recordedReadiness(n1, "n1") == "no"
        }
        #expect(try await events(of: n2) == before + 2)
        #expect(try await n2.stop() == 0)
        #expect(try await n1.stop() == 0)
      }
    }

    @Test("a server that fails every other probe causes no events")
    func flaps() async throws {
      try await withSandbox { sandbox in
        try await createCertificate(sandbox.directory)
        let n1 = sandbox.addNode("n1")
        let server = try APIServerStub(beside: n1)
        defer { server.end() }
        try await n1.start()
        try await eventually("it is recorded as ready") {
          try await recordedReadiness(n1, "n1") == "yes"
        }
        let before = try await n1.events().count
        try server.flap()
        // Probes are two seconds apart, so these take longer than a change has to last.
        try await eventually("nine probes", within: .seconds(120)) { server.probes >= 9 }
        #expect(try await n1.events().count == before)
        #expect(try await recordedReadiness(n1, "n1") == "yes")
      }
    }

    @Test(
      "port 16443 of a control-plane node leads to the API servers, except with --no-proxy",
      .needsNetworkNamespaces)
    func loopback() async throws {
      let network = try #require(TestNetwork())
      defer { network.remove() }
      try await withSandbox { sandbox in
        let n1 = sandbox.addNode("n1", try network.add(1))
        let n2 = sandbox.addNode("n2", try network.add(2))
        n2.flags = ["--no-proxy"]
        try await n1.start()
        try await n2.start()
        try await n1.admit(n2)
        func version(_ node: Node, _ host: String) async throws -> CommandResult {
          let words = node.launcher + ["curl", "-sk", "-m", "20", "https://\(host):16443/version"]
          return try await Tool(
            words[1], Array(words.dropFirst(2)), sandbox.directory
          ).result()
        }
        try await eventually("it forwards") {
          try await version(n1, "127.0.0.1").out.contains("muster-")
        }
        #expect(try await version(n1, n1.address).out.contains("muster-"))
        #expect(try await version(n2, "127.0.0.1").code == 7, "nobody listens there")
        #expect(n2.log.contains("no proxy to the API servers on this node: --no-proxy"))
        #expect(try await n1.stop() == 0)
        try await n1.start()
        try await eventually("it forwards again") {
          try await version(n1, "127.0.0.1").out.contains("muster-")
        }
      }
    }
  }
}
