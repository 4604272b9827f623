// `muster apiserver-proxy` with many clients: idle ones, ones that do not read, and ones that
// disconnect at once.

import Foundation
import Testing

extension Program {
  @Suite("The proxy with many clients", .serialized, .timeLimit(.minutes(10)))
  struct ProxyCrowdTests {
    /// A script for a server or many clients. The server greets each client (`serve`), and may send
    /// data without end (`pour`). The clients print how many of them were greeted, and stay
    /// connected without reading until their input ends (`come`), or disconnect at once (`flood`).
    private static let script = """
      import asyncio, resource, sys
      hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
      resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
      role, place, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
      host, port = place.rsplit(':', 1)
      async def greet(reader, writer):
          try:
              writer.write(b'hello')
              while role == 'pour':
                  writer.write(b'x' * 65536)
                  await writer.drain()
              await reader.read()
          except OSError:
              pass
          writer.close()
      async def serve():
          server = await asyncio.start_server(greet, host, int(port), backlog=4096)
          await server.serve_forever()
      async def come(turn):
          async with turn:
              reader, writer = await asyncio.open_connection(host, int(port), limit=4096)
              if role == 'flood':
                  writer.transport.abort()
                  return None
              return writer if await reader.readexactly(5) == b'hello' else None
      async def crowd():
          turn = asyncio.Semaphore(100)
          all = await asyncio.gather(*[come(turn) for _ in range(count)], return_exceptions=True)
          greeted = [one for one in all if isinstance(one, asyncio.StreamWriter)]
          print('held', len(greeted), flush=True)
          await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)
      asyncio.run(serve() if role in ('serve', 'pour') else crowd())
      """

    private func python(_ sandbox: Sandbox, _ words: String...) throws -> Tool {
      try Tool("python3", ["-c", Self.script] + words, sandbox.directory)
    }

    /// Returns the resident memory of the process in KiB.
    private func memory(_ process: MusterProcess) throws -> Int {
      let text = try String(contentsOfFile: "/proc/\(process.id)/status", encoding: .utf8)
      let line = try #require(text.split(separator: "\n").first { $0.hasPrefix("VmRSS:") })
      return try #require(line.split(separator: " ").compactMap { Int($0) }.first)
    }

    /// Starts a server with the role `kind`, and a proxy in front of it.
    private func startProxy(
      _ sandbox: Sandbox, _ kind: String
    ) async throws -> (proxy: MusterProcess, server: Tool, listen: String) {
      let listen = sandbox.addNode("x").address + ":16443"
      let backend = sandbox.addNode("y").address + ":7001"
      let provider = sandbox.directory.path + "/provider.yaml"
      try ProxyTests.providerYAML(of: [backend]).write(
        toFile: provider, atomically: true, encoding: .utf8)
      let server = try python(sandbox, kind, backend, "0")
      let proxy = try MusterProcess(
        [
          "apiserver-proxy", "--provider", provider, "--listen", listen, "--check", "none",
          "--max-connections", "20000",
        ], in: sandbox.directory)
      try await eventually("a client is greeted through the proxy") {
        try await isGreeted(sandbox, listen)
      }
      return (proxy, server, listen)
    }

    private func isGreeted(_ sandbox: Sandbox, _ listen: String) async throws -> Bool {
      try await python(sandbox, "come", listen, "1").result().out == "held 1\n"
    }

    /// Starts clients that stay connected until their process ends.
    private func startClients(_ sandbox: Sandbox, _ listen: String, _ count: Int) throws -> Tool {
      try Tool(
        "python3", ["-c", Self.script, "come", listen, "\(count)"], sandbox.directory,
        holdsInput: true)
    }

    @Test("Thousands of idle connections need little memory, and another client is served")
    func idle() async throws {
      try await withSandbox { sandbox in
        let (proxy, server, listen) = try await startProxy(sandbox, "serve")
        defer { proxy.end() }
        defer { server.end() }
        var limit = rlimit()
        getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        // The proxy needs two descriptors for each connection, and some for itself.
        let count = min(10_000, Int(clamping: limit.rlim_max / 2) - 1000)
        let before = try memory(proxy)
        let crowds = try (0..<4).map { _ in try startClients(sandbox, listen, count / 4) }
        defer { for crowd in crowds { crowd.end() } }
        try await eventually("all are greeted", within: .seconds(120)) {
          crowds.allSatisfy { $0.lines == ["held \(count / 4)"] }
        }
        #expect(try await isGreeted(sandbox, listen))
        let perConnection = (try memory(proxy) - before) * 1024 / count
        #expect(perConnection < 8192, "\(perConnection) bytes a connection")
      }
    }

    @Test("Clients that do not read do not delay others, and need limited memory")
    func slowReaders() async throws {
      try await withSandbox { sandbox in
        let (proxy, server, listen) = try await startProxy(sandbox, "pour")
        defer { proxy.end() }
        defer { server.end() }
        let before = try memory(proxy)
        let crowd = try startClients(sandbox, listen, 200)
        defer { crowd.end() }
        try await eventually("all are greeted") { crowd.lines == ["held 200"] }
        #expect(try await isGreeted(sandbox, listen))
        #expect(try memory(proxy) - before < 64 * 1024)
      }
    }

    @Test("Clients that disconnect at once leave no open connections")
    func flood() async throws {
      try await withSandbox { sandbox in
        let (proxy, server, listen) = try await startProxy(sandbox, "serve")
        defer { proxy.end() }
        defer { server.end() }
        func open() throws -> Int {
          try FileManager.default.contentsOfDirectory(atPath: "/proc/\(proxy.id)/fd").count
        }
        let before = try open()
        _ = try await python(sandbox, "flood", listen, "5000").result()
        #expect(try await isGreeted(sandbox, listen))
        try await eventually("their connections are gone") { try open() <= before + 8 }
      }
    }
  }
}
