// `muster apiserver-proxy`, and the proxy of a worker.

import Foundation
import Testing

extension Program {
  @Suite("The proxy", .serialized, .timeLimit(.minutes(10)))
  struct ProxyTests {
    /// Servers in one process. Each sends its name to every client.
    private final class BackendServers {
      private let process = Process()

      init(_ namesByAddress: [String: String]) throws {
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments =
          [
            "python3", "-c",
            """
            import signal, socket, sys, threading
            signal.pthread_sigmask(signal.SIG_SETMASK, [])
            def serve(place, name):
                host, port = place.rsplit(':', 1)
                listener = socket.create_server((host, int(port)), backlog=512)
                while True:
                    client, _ = listener.accept()
                    client.sendall(name.encode())
                    threading.Thread(target=hold, args=(client,), daemon=True).start()
            def hold(client):
                while client.recv(4096): pass
                client.close()
            for word in sys.argv[1:]:
                threading.Thread(target=serve, args=word.split('='), daemon=True).start()
            threading.Event().wait()
            """,
          ] + namesByAddress.map { "\($0.key)=\($0.value)" }
        process.standardError = FileHandle.nullDevice
        try process.run()
      }

      deinit { kill(process.processIdentifier, SIGKILL) }
    }

    /// Returns a provider.yaml as MicroK8s writes it.
    static func providerYAML(of servers: [String]) -> String {
      """
      tcp:
        routers:
          Router-1:
            rule: HostSNI(`*`)
            service: kube-apiserver
            tls:
              passthrough: true
        services:
          kube-apiserver:
            loadBalancer:
              servers:

      """ + servers.map { "        - address: \($0)\n" }.joined()
    }

    /// Two running servers, and an address for a proxy in front of them.
    private struct ProxyFixture {
      let sandbox: Sandbox
      let listen: String
      let one: String
      let two: String
      let servers: BackendServers
      var provider: String { sandbox.directory.path + "/provider.yaml" }

      init(_ sandbox: Sandbox, listen: String? = nil) throws {
        self.sandbox = sandbox
        let hosts = (0..<3).map { sandbox.addNode("x\($0)").address }
        self.listen = listen ?? hosts[0] + ":16443"
        one = hosts[1] + ":7001"
        two = hosts[2] + ":7002"
        servers = try BackendServers([one: "one", two: "two"])
      }

      func write(_ servers: [String]) throws {
        try ProxyTests.providerYAML(of: servers).write(
          toFile: provider, atomically: true, encoding: .utf8)
      }

      /// Connects through the proxy. Returns the name of the server that answers, or nil.
      func answeringServer() -> String? {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(descriptor) }
        return openConnection(descriptor) ? receiveName(descriptor) : nil
      }

      func openConnection(_ descriptor: Int32) -> Bool {
        var target = sockaddr_in()
        target.sin_family = sa_family_t(AF_INET)
        target.sin_port = UInt16(16443).bigEndian
        inet_pton(AF_INET, String(listen.split(separator: ":")[0]), &target.sin_addr)
        var timeout = timeval(tv_sec: 5, tv_usec: 0)
        setsockopt(
          descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
        return withUnsafePointer(to: &target) { pointer in
          pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
            connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
          }
        }
      }

      func receiveName(_ descriptor: Int32) -> String? {
        var bytes = [UInt8](repeating: 0, count: 16)
        let count = recv(descriptor, &bytes, 16, 0)
        return count > 0 ? String(decoding: bytes[..<count], as: UTF8.self) : nil
      }

      /// Starts the proxy and waits until it serves.
      func startProxy(_ more: String..., through shell: String? = nil) async throws -> MusterProcess
      {
        let running = try MusterProcess(
          ["apiserver-proxy", "--provider", provider, "--listen", listen, "--check", "none"] + more,
          in: sandbox.directory, launcher: shell.map { ["/bin/bash", "-c", $0] } ?? [])
        try await eventually("the proxy serves") {
          guard running.process.isRunning else { throw TimeoutError(description: running.err) }
          return answeringServer() != nil
        }
        return running
      }
    }

    private func withProxyFixture(_ body: (ProxyFixture) async throws -> Void) async throws {
      try await withSandbox { sandbox in try await body(try ProxyFixture(sandbox)) }
    }

    @Test("edits take effect, in place or by rename; an invalid file is reported and ignored")
    func edits() async throws {
      try await withProxyFixture { fixture in
        try fixture.write([fixture.one])
        let proxy = try await fixture.startProxy()
        defer { proxy.end() }
        #expect(fixture.answeringServer() == "one")
        try fixture.write([fixture.two])
        try await eventually("a rename is seen") { fixture.answeringServer() == "two" }
        let file = URL(fileURLWithPath: fixture.provider)
        func edit(_ text: String) throws {
          let handle = try FileHandle(forWritingTo: file)
          try handle.truncate(atOffset: 0)
          try handle.write(contentsOf: Data(text.utf8))
          try handle.close()
        }
        try edit(ProxyTests.providerYAML(of: [fixture.one]))
        try await eventually("an edit in place is seen") { fixture.answeringServer() == "one" }
        for invalid in [
          "", ProxyTests.providerYAML(of: ["127.0.0.1"]),
          ProxyTests.providerYAML(of: [fixture.two, fixture.two]),
          "tcp: [",
        ] {
          let before = proxy.err.split(separator: "\n").count
          try edit(invalid)
          try await eventually("the invalid file is reported") {
            proxy.err.split(separator: "\n").count > before
          }
          let line = proxy.err.split(separator: "\n").last ?? ""
          #expect(line.contains("warning \(fixture.provider):"), "\(line)")
          #expect(fixture.answeringServer() == "one")
        }
        try FileManager.default.removeItem(at: file)
        try await eventually("a missing file is reported") { proxy.err.contains("it is not there") }
        #expect(fixture.answeringServer() == "one")
        try fixture.write([fixture.two])
        try await eventually("a new file is seen") { fixture.answeringServer() == "two" }
        kill(proxy.id, SIGTERM)
        #expect(try await proxy.result().code == 0)
        #expect(
          try String(contentsOf: file, encoding: .utf8)
            == ProxyTests.providerYAML(of: [fixture.two]))
      }
    }

    @Test("changes of the list refuse no client and close no connection")
    func noGap() async throws {
      try await withProxyFixture { fixture in
        try fixture.write([fixture.one])
        let proxy = try await fixture.startProxy()
        defer { proxy.end() }
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(descriptor) }
        #expect(fixture.openConnection(descriptor) && fixture.receiveName(descriptor) == "one")
        for round in 0..<6 {
          try fixture.write([round % 2 == 0 ? fixture.two : fixture.one])
          let expected = round % 2 == 0 ? "two" : "one"
          try await eventually("the new list is used") {
            let answer = fixture.answeringServer()
            #expect(answer != nil)
            return answer == expected
          }
        }
        var byte = UInt8(0)
        #expect(recv(descriptor, &byte, 1, Int32(MSG_DONTWAIT)) < 0 && errno == EAGAIN)
        kill(proxy.id, SIGTERM)
        #expect(try await proxy.result().code == 0)
      }
    }

    @Test("it starts with MicroK8s's own files and flags")
    func asMicroK8s() async throws {
      try await withProxyFixture { fixture in
        try fixture.write([fixture.one])
        let config = fixture.sandbox.directory.path + "/traefik.yaml"
        try """
        entryPoints:
          apiserver:
            address: "\(fixture.listen)"
        providers:
          file:
            filename: \(fixture.provider)
            watch: true
        """.write(toFile: config, atomically: true, encoding: .utf8)
        let proxy = try MusterProcess(
          [
            "apiserver-proxy", "--traefik-config", config, "--kubeconfig", "/nowhere",
            "--refresh-interval", "30s", "--check", "none",
          ], in: fixture.sandbox.directory)
        defer { proxy.end() }
        try await eventually("the proxy serves") { fixture.answeringServer() == "one" }
        kill(proxy.id, SIGTERM)
        #expect(try await proxy.result().code == 0)
      }
    }

    @Test("a port in use is reported with the process that uses it; invalid options are refused")
    func refusals() async throws {
      try await withProxyFixture { fixture in
        try fixture.write([fixture.one])
        let first = try await fixture.startProxy()
        defer { first.end() }
        let arguments = ["apiserver-proxy", "--provider", fixture.provider, "--listen"]
        let second = try await MusterProcess(
          arguments + [fixture.listen], in: fixture.sandbox.directory
        )
        .result()
        #expect(second.code == 1)
        #expect(
          second.err.contains("\(fixture.listen)")
            && second.err.contains("process \(first.id) (muster"),
          "\(second)")
        for invalid in ["127.0.0.1", "127.0.0.1:0", "::1:5"] {
          let outcome = try await MusterProcess(
            arguments + [invalid], in: fixture.sandbox.directory
          )
          .result()
          #expect(outcome.code == 2 && outcome.err.contains(invalid), "\(outcome)")
        }
        let missing = try await MusterProcess(
          ["apiserver-proxy", "--provider", "/nowhere/p.yaml"], in: fixture.sandbox.directory
        ).result()
        #expect(missing.code == 65 && missing.err.contains("/nowhere/p.yaml"), "\(missing)")
      }
    }

    @Test("a worker with --refresh-interval 0 uses provider.yaml and never writes it")
    func pinned() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        let words = try await cluster.succeed("add-node", "--worker", "--format", "short")
          .split(whereSeparator: \.isWhitespace).map(String.init)
        try await worker.succeed("join", try #require(words.dropFirst(2).first), "--worker")
        _ = try await worker.stop()
        let fixture = try ProxyFixture(sandbox, listen: worker.address + ":16443")
        let provider = worker.data + "/args/traefik/provider.yaml"
        try "--refresh-interval 0\n".write(
          toFile: worker.data + "/args/apiserver-proxy", atomically: true, encoding: .utf8)
        let text = "# a load balancer\n" + ProxyTests.providerYAML(of: [fixture.one])
        try text.write(toFile: provider, atomically: true, encoding: .utf8)
        try await worker.start()
        // The server has no TLS and fails the check. The proxy uses it, since there is no other.
        try await eventually("the worker uses the file") { fixture.answeringServer() == "one" }
        // The control plane's list changes, but the operator's file does not.
        let second = try await sandbox.startNode("n2")
        try await cluster.admit(second)
        try await eventually("the worker knows the new control plane") {
          let state = try? String(contentsOfFile: worker.data + "/worker.json", encoding: .utf8)
          return state?.contains("\"n2\"") == true
        }
        #expect(try String(contentsOfFile: provider, encoding: .utf8) == text)
        try ProxyTests.providerYAML(of: [fixture.two]).write(
          toFile: provider, atomically: true, encoding: .utf8)
        try await eventually("an edit takes effect") { fixture.answeringServer() == "two" }
        let health = try await worker.run("health")
        #expect(health.out.contains("; w1's own list is pinned"), "\(health)")
        #expect(try await !cluster.run("health").out.contains("pinned"))
        #expect(try await worker.stop() == 0)
      }
    }

    @Test("a running worker follows its flags: it gives up provider.yaml, and takes it back")
    func pinnedWhileRunning() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await cluster.admit(worker, worker: true)
        let fixture = try ProxyFixture(sandbox, listen: worker.address + ":16443")
        let flags = worker.data + "/args/apiserver-proxy"
        let provider = worker.data + "/args/traefik/provider.yaml"
        let text = ProxyTests.providerYAML(of: [fixture.one])
        try "--traefik-config traefik.yaml --refresh-interval 0\n".write(
          toFile: flags, atomically: true, encoding: .utf8)
        try text.write(toFile: provider, atomically: true, encoding: .utf8)
        try await cluster.admit(try await sandbox.startNode("n2"))
        try await eventually("the worker knows the new control plane") {
          let state = try? String(contentsOfFile: worker.data + "/worker.json", encoding: .utf8)
          return state?.contains("\"n2\"") == true
        }
        try await eventually("the worker uses the file") { fixture.answeringServer() == "one" }
        #expect(try String(contentsOfFile: provider, encoding: .utf8) == text)

        try "--refresh-interval 1s\n".write(toFile: flags, atomically: true, encoding: .utf8)
        try await eventually("the agent writes the file again") {
          try String(contentsOfFile: provider, encoding: .utf8).contains(cluster.address + ":16443")
        }
      }
    }

    @Test("a worker corrects an edited server list, and keeps the rest of the file")
    func correctsEditedList() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startCluster(2)
        let worker = try await sandbox.startNode("w1")
        try await cluster[0].admit(worker, worker: true)
        #expect(try await worker.stop() == 0)
        try "--refresh-interval 1\n".write(
          toFile: worker.data + "/args/apiserver-proxy", atomically: true, encoding: .utf8)
        try await worker.start()
        let provider = worker.data + "/args/traefik/provider.yaml"
        let text = try String(contentsOfFile: provider, encoding: .utf8)
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        let line = try #require(lines.firstIndex { $0.contains(cluster[1].address) })
        let shortened = lines[..<line] + lines[(line + 1)...]
        for edited in [shortened.joined(separator: "\n"), "tcp: {"] {
          try ("# mine\n" + edited).write(toFile: provider, atomically: true, encoding: .utf8)
          try await eventually("the file lists both API servers") {
            let now = try String(contentsOfFile: provider, encoding: .utf8)
            return now == (edited == "tcp: {" ? text : "# mine\n" + text)
          }
        }
        #expect(worker.log.contains("was put right"))
      }
    }

    @Test("a lack of file descriptors is reported, and the proxy serves again once some are free")
    func descriptors() async throws {
      try await withProxyFixture { fixture in
        try fixture.write([fixture.one])
        let proxy = try await fixture.startProxy(through: "ulimit -n 36; exec \"$0\" \"$@\"")
        defer { proxy.end() }
        var held: [Int32] = []
        for _ in 0..<40 {
          let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
          _ = fixture.openConnection(descriptor)
          held.append(descriptor)
        }
        try await eventually("the proxy reports the lack") { proxy.err.contains("open files") }
        for descriptor in held { close(descriptor) }
        try await eventually("it serves again") { fixture.answeringServer() == "one" }
        kill(proxy.id, SIGTERM)
        #expect(try await proxy.result().code == 0)
      }
    }
  }
}
