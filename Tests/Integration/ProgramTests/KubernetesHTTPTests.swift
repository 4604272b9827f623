// The HTTP API that kubectl uses: credentials, resource versions, watches and invalid requests.

import Foundation
import Testing

extension Program {
  @Suite("The Kubernetes API over HTTP", .serialized, .timeLimit(.minutes(10)))
  struct KubernetesHTTPTests {
    private let endpointSlicesPath =
      "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
      + "?labelSelector=kubernetes.io%2Fservice-name%3Dkubernetes"

    @Test("without credentials only the health checks and the version are available")
    func anonymous() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let key = sandbox.directory.path + "/stranger.key"
        let certificate = sandbox.directory.path + "/stranger.crt"
        let made = try await Tool(
          "openssl",
          [
            "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
            "-subj", "/O=system:masters/CN=admin", "-keyout", key, "-out", certificate,
          ], sandbox.directory
        ).result()
        try #require(made.code == 0, "\(made)")
        for credentials in [["-k"], ["-k", "--cert", certificate, "--key", key]] {
          let client = KubernetesClient(n1, credentials: credentials)
          for path in ["/livez", "/readyz", "/healthz"] {
            let answer = try await client.get(path)
            #expect(answer.code == 200 && answer.body == "ok", "\(answer)")
          }
          #expect(try await client.get("/version").body.contains("gitVersion"))
          for path in ["/", "/api", "/api/v1/nodes", "/nothing", "/version/x", endpointSlicesPath] {
            let answer = try await client.get(path)
            #expect(answer.code == 401 && answer.reason == "Unauthorized", "\(path): \(answer)")
          }
          #expect(try await client.get("/api/v1/nodes", "-X", "POST").code == 401)
          #expect(try await client.get("/livez", "-X", "DELETE").code == 401)
        }
      }
    }

    @Test("a worker can read with its node key, as long as it is a member")
    func workersKey() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let w1 = try await sandbox.startNode("w1")
        try await n1.admit(w1, worker: true)
        let text = try await w1.succeed("config")
        #expect(!text.contains("PRIVATE") && !text.contains("client-key-data"))
        let identity = w1.data + "/identity/node"
        let client = KubernetesClient(
          n1, credentials: ["-k", "--cert", identity + ".crt", "--key", identity + ".key"])
        let answer = try await client.get(endpointSlicesPath)
        #expect(answer.code == 200 && answer.body.contains("\"addresses\":[\"\(n1.address)\"]"))
        w1.kill()
        try await n1.succeed("remove-node", "w1", "--force", "--reason", "test")
        #expect(try await client.get(endpointSlicesPath).code == 401)
      }
    }

    @Test("a member's open streams end with its removal, and send no later event")
    func openStreams() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let n2 = try await sandbox.startNode("n2")
        let w1 = try await sandbox.startNode("w1")
        try await n1.admit(n2)
        try await n1.admit(w1, worker: true)
        func open(_ node: Node, _ path: String) throws -> Tool {
          let identity = node.data + "/identity/node"
          return try Tool(
            "curl",
            [
              "-skN", "-m", "60", "--cert", identity + ".crt", "--key", identity + ".key",
              "https://\(n1.address):\(path)",
            ], sandbox.directory)
        }
        let streams = [
          try open(w1, "16443/api/v1/nodes?watch=1"),
          try open(w1, "16443/api/v1/nodes?watch=1&fieldSelector=metadata.name%3Dn1"),
          try open(n2, "16443/api/v1/nodes?watch=1"),
          try open(n2, "25000/v1/events?follow=1&format=json"),
          try open(n2, "25000/ui/events"),
        ]
        let quiet = try open(n2, "25000/v1/events?follow=1&format=json&type=replica.lost")
        try await eventually("all streams have sent something") {
          streams.allSatisfy { !$0.lines.isEmpty }
        }
        for node in [w1, n2] {
          try await n1.succeed("remove-node", node.name, "--force", "--reason", "stolen")
        }
        _ = try await n1.invitation()
        let last = try await n1.status().index
        for stream in streams + [quiet] {
          let outcome = try await stream.result(within: .seconds(20))
          #expect(outcome.code == 0, "\(outcome)")
          for marker in ["\"index\":\(last)", "id: \(last)\n", "Version\":\"\(last)\""] {
            #expect(!outcome.out.contains(marker), "\(outcome)")
          }
        }
        // A watch says why it ends.
        #expect(streams[0].lines.last?.contains("\"reason\":\"Unauthorized\"") == true)
      }
    }

    @Test(
      "a change of readiness has a resource version of its own, from which a watch can continue")
    func readiness() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let client = try KubernetesClient(nodes[0])
        func look(_ path: String) async throws -> (version: UInt64, body: String) {
          let answer = try await client.get(path)
          let version = KubernetesClient.Answer.field("resourceVersion", answer.body)
          return (try #require(version.flatMap { UInt64($0) }, "\(answer)"), answer.body)
        }
        func isReady(_ text: String) -> Bool {
          text.contains("\"type\":\"Ready\",\"status\":\"True\"")
        }
        try await eventually("n3 is ready") { isReady(try await look("/api/v1/nodes/n3").body) }
        let list = try await look("/api/v1/nodes")
        let watch = try client.startRequest(
          "/api/v1/nodes?watch=1&resourceVersion=\(list.version)"
            + "&fieldSelector=metadata.name%3Dn3")
        nodes[2].kill()
        try await eventually("the watch reports it") {
          watch.lines.contains { $0.contains("\"type\":\"MODIFIED\"") && !isReady($0) }
        }
        let versions = watchChanges(watch.lines).compactMap { UInt64($0.split(separator: " ")[2]) }
        #expect(!versions.isEmpty && versions.allSatisfy { $0 > list.version }, "\(versions)")
        #expect(versions == Set(versions).sorted(), "\(versions)")
        let now = try await look("/api/v1/nodes/n3")
        #expect(now.version >= versions[0] && !isReady(now.body))
        // A watch can continue from that version on any server of the cluster.
        let other = try await KubernetesClient(nodes[1]).get(
          "/api/v1/nodes?watch=1&resourceVersion=\(versions[0])&timeoutSeconds=1")
        #expect(other.code == 200 && !other.body.contains("\"ERROR\""), "\(other)")
      }
    }

    @Test("requests that cannot be answered get a Status with the code that clients act on")
    func refusals() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let client = try KubernetesClient(n1)
        let nodes = "/api/v1/nodes"
        let expected: [(path: String, more: [String], code: Int, reason: String)] = [
          (nodes + "?resourceVersion=x", [], 400, "BadRequest"),
          (nodes + "?watch=1&resourceVersion=-3", [], 400, "BadRequest"),
          (nodes + "?continue=nonsense", [], 400, "BadRequest"),
          (nodes + "?labelSelector=%zz", [], 400, "BadRequest"),
          (nodes + "?resourceVersionMatch=Exact", [], 422, "Invalid"),
          (nodes + "?resourceVersion=9999999", [], 504, "Timeout"),
          (nodes + "?watch=1&resourceVersion=9999999", [], 504, "Timeout"),
          (nodes + "/n9", [], 404, "NotFound"), ("/apis/x/v2", [], 404, "NotFound"),
          ("/api/v1/nodes/n1/status", [], 404, "NotFound"),
          ("/apis/apps/v1/deployments", [], 404, "NotFound"),
          (nodes, ["-H", "Accept: application/yaml"], 406, "NotAcceptable"),
          (nodes, ["-X", "POST", "-d", "{"], 405, "MethodNotAllowed"),
          (nodes + "/n1", ["-X", "DELETE"], 405, "MethodNotAllowed"),
          (nodes + "/n1", ["-T", Program.executable.path], 405, "MethodNotAllowed"),
        ]
        for (path, more, code, reason) in expected {
          let outcome = try await Tool(
            "curl",
            ["-s", "-m", "50", "-w", "\n%{http_code}"] + client.credentials + more
              + ["https://\(n1.address):16443\(path)"], sandbox.directory
          ).result()
          #expect(outcome.lines.last == "\(code)", "\(path) \(more): \(outcome)")
          #expect(
            KubernetesClient.Answer.field("reason", outcome.out) == reason,
            "\(path) \(more): \(outcome)")
        }
        #expect(try await n1.status().running)
      }
    }

    private func watchChanges(_ lines: some Sequence<some StringProtocol>) -> [String] {
      lines.compactMap { line in
        typealias Answer = KubernetesClient.Answer
        guard let type = Answer.field("type", line), let name = Answer.field("name", line),
          let version = Answer.field("resourceVersion", line)
        else { return nil }
        return "\(type) \(name) \(version)"
      }
    }

    @Test("a watch from an index replays the changes since then; a list can show that moment")
    func history() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let n2 = try await sandbox.startNode("n2")
        let client = try KubernetesClient(n1)
        let begin = try await n1.status().index
        let watch = try client.startRequest("/api/v1/nodes?watch=1&resourceVersion=\(begin)")
        // A slow watch may get several changes as one.
        func has(_ change: String, _ index: UInt64) -> Bool {
          watchChanges(watch.lines).contains { line in
            line.hasPrefix(change + " ") && UInt64(line.split(separator: " ")[2]) ?? 0 >= index
          }
        }
        try await n1.admit(n2)
        let joined = try #require(try await n1.events().last { $0.type == "node.joined" }).index
        try await eventually("the watch reports the join") {
          has("ADDED n2", joined)
        }
        try await n2.succeed("leave")
        try await n1.succeed("remove-node", "n2")
        let removed = try #require(try await n1.events().last { $0.type == "node.removed" }).index
        try await eventually("the watch reports the removal") {
          has("DELETED n2", removed)
        }
        let again = try await client.get(
          "/api/v1/nodes?watch=1&resourceVersion=\(begin)&timeoutSeconds=1"
            + "&fieldSelector=metadata.name%3Dn2")
        #expect(again.code == 200)
        let lines = watchChanges(again.lines)
        #expect(lines.first == "ADDED n2 \(joined)" && lines.last == "DELETED n2 \(removed)")
        let then = try await client.get(
          "/api/v1/nodes?resourceVersion=\(joined)&resourceVersionMatch=Exact")
        #expect(then.body.contains("\"name\":\"n2\""))
        #expect(!(try await client.get("/api/v1/nodes")).body.contains("\"name\":\"n2\""))
        let initial = try await client.get(
          "/api/v1/nodes?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan"
            + "&allowWatchBookmarks=true&timeoutSeconds=1")
        #expect(watchChanges(initial.lines).first?.hasPrefix("ADDED n1 ") == true)
        #expect(initial.lines.contains { $0.contains("\"k8s.io/initial-events-end\":\"true\"") })
      }
    }

    @Test("all pages of a list show one moment, and an endpoint slice lists the control plane")
    func pages() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let client = try KubernetesClient(nodes[0])
        let first = try await client.get("/api/v1/nodes?limit=2")
        let token = try #require(KubernetesClient.Answer.field("continue", first.body))
        #expect(first.body.contains("\"remainingItemCount\":1"))
        _ = try await nodes[0].invitation()
        let second = try await client.get("/api/v1/nodes?limit=2&continue=\(token)")
        #expect(second.body.contains("\"name\":\"n3\"") && !second.body.contains("\"name\":\"n2\""))
        #expect(
          KubernetesClient.Answer.field("resourceVersion", first.body)
            == KubernetesClient.Answer.field("resourceVersion", second.body))
        for node in nodes {
          let answer = try await KubernetesClient(node).get(endpointSlicesPath)
          for other in nodes { #expect(answer.body.contains("[\"\(other.address)\"]")) }
          let legacy = try await KubernetesClient(node).get(
            "/api/v1/namespaces/default/endpoints/kubernetes")
          for other in nodes { #expect(legacy.body.contains("\"ip\":\"\(other.address)\"")) }
        }
      }
    }

    @Test("a watch ends when its client goes, and when the node stops")
    func ends() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let client = try KubernetesClient(n1)
        let agent = try #require(n1.agent)
        func descriptors() throws -> Int {
          try FileManager.default.contentsOfDirectory(atPath: "/proc/\(agent.id)/fd").count
        }
        let watches = try (0..<5).map { _ in
          try client.startRequest("/api/v1/nodes?watch=1&resourceVersion=1")
        }
        try await eventually("all watches have sent something") {
          watches.allSatisfy { !$0.lines.isEmpty }
        }
        let before = try descriptors()
        for watch in watches { watch.end() }
        try await eventually("their descriptors are closed") { try descriptors() <= before - 5 }
        let last = try client.startRequest("/api/v1/nodes?watch=1")
        try await eventually("the last watch has sent something") { !last.lines.isEmpty }
        #expect(try await n1.stop() == 0)
        // The response ends properly, so that a client can tell it from a broken connection.
        let outcome = try await last.result()
        #expect(outcome.code == 0 && outcome.lines.last == "200", "\(outcome)")
      }
    }

    @Test("with a real API server on the node muster serves none, and the kubeconfig has that one")
    func realServer() async throws {
      try await withSandbox { sandbox in
        let n1 = sandbox.addNode("n1")
        n1.flags = ["--apiserver-endpoint", "127.0.0.1:6443", "--no-proxy"]
        try await n1.start()
        #expect(try await n1.succeed("config").contains("server: https://127.0.0.1:6443\n"))
        let client = KubernetesClient(n1, credentials: ["-k"])
        let refused = try await client.startRequest("/livez").result()
        #expect(refused.code == 7, "curl says it could not connect: \(refused)")
      }
    }

    @Test(
      "kubectl connects to its cluster without the user's proxy, which stays set for other hosts",
      arguments: [
        [:], ["NO_PROXY": "localhost,127.0.0.1"], ["no_proxy": ".corp"],
        ["NO_PROXY": "a", "no_proxy": "b"],
      ] as [[String: String]])
    func proxies(_ given: [String: String]) async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let program = sandbox.directory.appendingPathComponent("kubectl")
        try "#!/bin/sh\nenv\n".write(to: program, atomically: true, encoding: .utf8)
        try FileManager.default.setAttributes(
          [.posixPermissions: 0o755], ofItemAtPath: program.path)
        let proxy = ["HTTPS_PROXY": "http://192.0.2.1:3128"]
        let outcome = try await MusterProcess(
          ["kubectl", "get", "nodes", "--data-dir", n1.data], in: sandbox.directory,
          environment: given.merging(proxy) { $1 },
          launcher: ["/usr/bin/env", "PATH=\(sandbox.directory.path):/usr/bin:/bin"]
        ).result()
        let expected: [String: String] =
          switch (given["NO_PROXY"], given["no_proxy"]) {
          case (nil, let text?): ["no_proxy": text + ",\(n1.address):16443"]
          case (let text, let other):
            ["NO_PROXY": (text.map { $0 + "," } ?? "") + "\(n1.address):16443"]
              .merging(other.map { ["no_proxy": $0] } ?? [:]) { $1 }
          }
        let variables = outcome.lines.filter { $0.lowercased().contains("_proxy=") }
        #expect(
          variables.sorted() == expected.merging(proxy) { $1 }.map { "\($0)=\($1)" }.sorted(),
          "\(outcome)")
      }
    }

    @Test("without kubectl in PATH, muster kubectl get nodes still works, also on workers")
    func withoutKubectl() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let w1 = try await sandbox.startNode("w1")
        try await n1.admit(w1, worker: true)
        for node in [n1, w1] {
          func run(_ arguments: String...) async throws -> CommandResult {
            try await MusterProcess(
              ["kubectl"] + arguments, in: sandbox.directory,
              environment: ["MUSTER_DATA_DIR": node.data],
              launcher: ["/usr/bin/env", "PATH=/nowhere"]
            ).result()
          }
          let plain = try await run("get", "no")
          #expect(plain.code == 0 && plain.out.contains("NAME") && plain.out.contains("w1"))
          let wide = try await run("get", "nodes", "-o", "wide", "--data-dir", node.data)
          #expect(wide.code == 0 && wide.out.contains(n1.address), "\(wide)")
          let other = try await run("get", "pods")
          #expect(other.code == 1 && other.err.contains("kubectl is not installed"), "\(other)")
        }
      }
    }
  }
}
