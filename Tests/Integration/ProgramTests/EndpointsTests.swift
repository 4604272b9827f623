// How a proxy's list of API servers stays current: `muster apiserver-proxy` with a fake Kubernetes
// API, and a worker that is paused while its control plane is replaced.

import Foundation
import Testing

extension Program {
  @Suite("The list of API servers", .serialized, .timeLimit(.minutes(10)))
  struct EndpointsTests {
    /// A fake Kubernetes API that lists the API servers, for clients with the right token. Its
    /// answers are the files `endpoints` and `slices` in `directory`, and it logs requests in
    /// `asked`.
    private final class FakeAPIServer {
      let address: String
      let directory: URL
      private let process = Process()

      private static let program = """
        import http.server, json, os, signal, ssl, sys
        signal.pthread_sigmask(signal.SIG_SETMASK, [])
        folder = sys.argv[2]
        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = 'HTTP/1.1'
            def do_GET(self):
                known = self.headers.get('Authorization') == 'Bearer secret'
                with open(folder + '/asked', 'a') as file:
                    file.write(f"{self.path.split('?')[0]} {known}\\n")
                name = folder + '/' + ('slices' if 'endpointslices' in self.path else 'endpoints')
                if self.path == '/readyz' or known and os.path.exists(name):
                    status, body = 200, open(name).read() if known and 'api' in self.path else 'ok'
                else:
                    status, body = 403, json.dumps({'message': 'it is forbidden to you'})
                self.send_response(status)
                self.send_header('Content-Length', str(len(body)))
                self.end_headers()
                self.wfile.write(body.encode())
            def log_message(self, *_): pass
        server = http.server.ThreadingHTTPServer((sys.argv[1], 16443), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder + '/tls.crt', folder + '/tls.key')
        server.socket = context.wrap_socket(
            server.socket, server_side=True, do_handshake_on_connect=False)
        server.serve_forever()
        """

      init(_ sandbox: Sandbox) throws {
        directory = sandbox.directory
        address = sandbox.addNode("api").address
        let openssl = Process()
        openssl.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        openssl.arguments = [
          "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
          "-nodes", "-days", "2", "-subj", "/CN=kubernetes", "-addext",
          "subjectAltName=IP:\(address)", "-keyout", directory.path + "/tls.key", "-out",
          directory.path + "/tls.crt",
        ]
        openssl.standardError = FileHandle.nullDevice
        try openssl.run()
        openssl.waitUntilExit()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = ["python3", "-c", Self.program, address, directory.path]
        process.standardError = FileHandle.nullDevice
        try process.run()
        try """
        current-context: a
        contexts: [{name: a, context: {cluster: a, user: a}}]
        clusters:
        - {name: a, cluster: {certificate-authority: tls.crt, server: "https://127.0.0.1:16443"}}
        users: [{name: a, user: {token: secret}}]
        """.write(toFile: directory.path + "/kubeconfig", atomically: true, encoding: .utf8)
      }

      deinit { kill(process.processIdentifier, SIGKILL) }

      func writeAnswer(_ text: String, to name: String) throws {
        try text.write(toFile: directory.path + "/" + name, atomically: true, encoding: .utf8)
      }

      func setEndpoints(_ hosts: String...) throws {
        let list = hosts.map { "{\"ip\": \"\($0)\"}" }.joined(separator: ", ")
        try writeAnswer(
          "{\"subsets\": [{\"addresses\": [\(list)], \"ports\": [{\"name\": \"https\", "
            + "\"port\": 16443}]}]}", to: "endpoints")
      }

      var requestLog: String {
        (try? String(contentsOfFile: directory.path + "/asked", encoding: .utf8)) ?? ""
      }
    }

    private func provider(_ hosts: [String]) -> String {
      "# the operator's words\n" + ProxyTests.providerYAML(of: hosts.map { $0 + ":16443" })
    }

    @Test("with a kubeconfig the list follows the Kubernetes API, and the rest of the file stays")
    func refresh() async throws {
      try await withSandbox { sandbox in
        let server = try FakeAPIServer(sandbox)
        let file = sandbox.directory.path + "/provider.yaml"
        let own = sandbox.addNode("proxy").address
        func lists(_ hosts: String...) -> Bool {
          (try? String(contentsOfFile: file, encoding: .utf8)) == provider(hosts)
        }
        try provider([server.address]).write(toFile: file, atomically: true, encoding: .utf8)
        let proxy = try MusterProcess(
          [
            "apiserver-proxy", "--provider", file, "--listen", own + ":16443", "--kubeconfig",
            sandbox.directory.path + "/kubeconfig", "--refresh-interval", "1s",
          ], in: sandbox.directory)
        defer { proxy.end() }
        try await eventually("the missing permissions are reported") {
          proxy.err.contains("neither get endpoints (403) nor list endpointslices (403)")
            && proxy.err.contains("it is forbidden to you")
        }
        #expect(lists(server.address))
        try server.setEndpoints(server.address, "127.99.99.1")
        try await eventually("both are listed") { lists(server.address, "127.99.99.1") }
        #expect(
          server.requestLog.contains("/readyz True"), "the readiness check sends the credentials")
        // An empty list is reported, and changes nothing.
        try server.setEndpoints()
        try await eventually("the empty list is reported") {
          proxy.err.contains("names no API server")
        }
        #expect(lists(server.address, "127.99.99.1"))
        try FileManager.default.removeItem(atPath: sandbox.directory.path + "/endpoints")
        try server.writeAnswer(
          "{\"items\": [{\"endpoints\": [{\"addresses\": [\"127.99.99.2\"]}], \"ports\": "
            + "[{\"name\": \"https\", \"port\": 16443}]}]}", to: "slices")
        try await eventually("the list follows the endpoint slices") { lists("127.99.99.2") }
        // The only listed server does not exist, so the proxy asks the previous one.
        try server.setEndpoints(server.address)
        try await eventually("an earlier server is asked") { lists(server.address) }
        kill(proxy.id, SIGTERM)
        #expect(try await proxy.result().code == 0)
      }
    }

    @Test("--refresh-interval 0 disables the refresh; other values need a kubeconfig")
    func pinned() async throws {
      try await withSandbox { sandbox in
        let server = try FakeAPIServer(sandbox)
        let file = sandbox.directory.path + "/provider.yaml"
        let own = sandbox.addNode("proxy").address
        try provider([server.address]).write(toFile: file, atomically: true, encoding: .utf8)
        try server.setEndpoints("127.99.99.1")
        let arguments = ["apiserver-proxy", "--provider", file, "--listen", own + ":16443"]
        let proxy = try MusterProcess(
          arguments + [
            "--kubeconfig", sandbox.directory.path + "/kubeconfig", "--refresh-interval", "0",
          ], in: sandbox.directory)
        defer { proxy.end() }
        try await eventually("the server is checked twice") {
          server.requestLog.split(separator: "\n").count { $0 == "/readyz True" } > 1
        }
        #expect(!server.requestLog.contains("endpoints"))
        #expect(try String(contentsOfFile: file, encoding: .utf8) == provider([server.address]))
        let refused = try await MusterProcess(
          arguments + ["--refresh-interval", "30s"], in: sandbox.directory
        )
        .result()
        #expect(refused.code == 2 && refused.err.contains("needs --kubeconfig"), "\(refused)")
      }
    }

    @Test("a worker that was paused while its control plane was replaced finds the new one")
    func replaced() async throws {
      try await withSandbox { sandbox in
        let first = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await first[0].admit(worker, worker: true)
        let file = worker.data + "/args/traefik/provider.yaml"
        func lists(_ nodes: [Node]) -> Bool {
          let text = try? String(contentsOfFile: file, encoding: .utf8)
          let found = text?.split(separator: "\n").filter { $0.contains("address:") }.map {
            $0.split(separator: " ").last.map(String.init) ?? ""
          }
          return found == nodes.map { $0.address + ":16443" }.sorted()
        }
        try await eventually("the worker lists all three") { lists(first) }
        let agent = try #require(worker.agent?.id)
        kill(agent, SIGSTOP)
        defer { kill(agent, SIGCONT) }
        var second: [Node] = []
        for (index, old) in first.dropLast().enumerated() {
          let new = try await sandbox.startNode("m\(index)")
          try await first[2].admit(new)
          second.append(new)
          // The old node keeps its address, but becomes a cluster of its own, with another key.
          try await eventually("\(old.name) can leave") {
            try await old.run("leave").code == 0
          }
        }
        let text = try String(contentsOfFile: file, encoding: .utf8)
        #expect(lists(first), "the worker was paused: \(text)")
        kill(agent, SIGCONT)
        try await eventually("the worker finds the new nodes through n3") {
          lists([first[2]] + second)
        }
        try await eventually("n3 can leave") { try await first[2].run("leave").code == 0 }
        try await eventually("the worker lists the new nodes only") { lists(second) }
        let state = try String(contentsOfFile: worker.data + "/worker.json", encoding: .utf8)
        for node in first + second {
          #expect(state.contains("\"\(node.name)\""), "worker.json has \(node.name)")
        }
        #expect(try await worker.stop() == 0)
      }
    }
  }
}
