// The life of a cluster with the real programs of Kubernetes, each node in a network namespace.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("A real Kubernetes", .serialized)
  struct RealKubernetesTests {
    static let programs = ProcessInfo.processInfo.environment["KUBERNETES_BINARIES"]

    @Test(
      "Three control-plane nodes and a worker form, lose each node in turn, and shrink",
      .enabled(if: programs != nil, "KUBERNETES_BINARIES names no folder with the real programs"))
    func story() async throws {
      try await withMachines { sandbox in
        for node in sandbox.nodes {
          try await measure("\(node.name) alone is Ready") {
            try await node.start()
            try await waitForNodes([node.name], on: node)
          }
        }
        let (n1, w1) = (sandbox.nodes[0], sandbox.nodes[3])
        _ = try await kubectl("create configmap mine", on: w1)
        let refused = try await w1.run("join", try await n1.invitation(), "--worker")
        #expect(refused.code == 3 && refused.err.contains("default/mine"), "\(refused)")
        _ = try await kubectl("delete configmap mine", on: w1)
        for node in sandbox.nodes[1...] { try await n1.admit(node, worker: node === w1) }
        try await measure("all are Ready after the last join") {
          try await waitForNodes(["n1", "n2", "n3", "w1"], on: w1)
        }
        try await n1.waitUntil("status", says: "kubernetes: 3 of 3 api servers ready")
        #expect(try await kubectl("get --raw /api/v1/nodes/w1/proxy/healthz", on: n1).out == "ok")
        #expect(try await kubectl("get secrets", on: w1).err.contains("Forbidden"))
        try await loseEachNode(sandbox.nodes)
        try await shrink(sandbox.nodes)
      }
    }

    @Test(
      "The CA is replaced while clients read, and the last node recovers with all objects",
      .enabled(if: programs != nil, "KUBERNETES_BINARIES names no folder with the real programs"))
    func rotationAndRecovery() async throws {
      try await withMachines { sandbox in
        for node in sandbox.nodes {
          try await node.start()
          if node.name != "n1" { try await sandbox.nodes[0].admit(node, worker: node.name == "w1") }
        }
        let (n1, w1) = (sandbox.nodes[0], sandbox.nodes[3])
        try await waitForNodes(["n1", "n2", "n3", "w1"], on: w1)
        try await n1.waitUntil("status", says: "kubernetes: 3 of 3 api servers ready")
        try await rotate(sandbox.nodes)

        _ = try await kubectl("create configmap kept", on: n1)
        for node in sandbox.nodes[1...2] {
          node.kill()
          node.killComponents()
        }
        try await measure("Kubernetes serves again after a recovery") {
          try await n1.waitForPlan(0, "Afterwards")
          try await n1.succeed("recover", "--yes")
          try await waitForNodes(["n1", "w1"], on: w1)
        }
        #expect(try await kubectl("get configmap kept", on: n1).code == 0)
        try sandbox.nodes[1].launch()
        try await eventually("n2 is turned away") {
          try await sandbox.nodes[1].run("status").err.contains("muster rejoin")
        }
        try await sandbox.nodes[1].succeed("rejoin")
        try await waitForNodes(["n1", "n2", "w1"], on: w1)
      }
    }

    /// Runs a test with the nodes n1, n2, n3 and w1, whose agents are not started yet.
    private func withMachines(_ body: (Sandbox) async throws -> Void) async throws {
      let network = try #require(TestNetwork(), "this needs root and iproute2")
      defer { network.remove() }
      try await withSandbox { sandbox in
        let socket = sandbox.folder.path + "/runtime.sock"
        let runtime = try Tool(Sandbox.componentFixtures + "/runtime", [socket], sandbox.folder)
        defer { runtime.end() }
        for (number, name) in zip(1..., ["n1", "n2", "n3", "w1"]) {
          try prepare(sandbox.addNode(name, try network.add(number)), runtime: socket)
        }
        try await body(sandbox)
      }
    }

    /// Rotates the CA while clients with an old kubeconfig and an old token use the worker's proxy.
    private func rotate(_ nodes: [Node]) async throws {
      let (n1, w1) = (nodes[0], nodes[3])
      let (old, stop) = (n1.folder.path + "/old.conf", n1.folder.path + "/stop")
      try FileManager.default.copyItem(atPath: n1.data + "/kubeconfig", toPath: old)
      _ = try await kubectl("create serviceaccount robot", on: n1)
      let token = try await kubectl("create token robot", on: n1).out
      let asAdmin = [program, "--kubeconfig", old, "--server", "https://127.0.0.1:16443"]
      let asRobot = [
        "curl", "--silent", "--fail", "--insecure", "--oauth2-bearer",
        token.trimmingCharacters(in: .newlines), "https://\(n1.address):6443/api",
      ]
      let reads = "until [ -e \(stop) ]; do \"$@\" get node w1 -o name || exit; sleep 0.3; done"
      let client = try tool(["sh", "-c", reads, "sh"] + asAdmin, w1)
      try await measure("rotate-ca") {
        let result = try await n1.startCommand("kubernetes", "rotate-ca")
          .result(within: .seconds(600))
        try #require(result.code == 0, "\(result)")
      }
      try Data().write(to: URL(filePath: stop))
      let outcome = try await client.result()
      #expect(outcome.code == 0, "\(outcome.err)")
      print("reads during the rotation: \(outcome.lines.count)")
      #expect(try await tool(asRobot, w1).result().code == 0)
      #expect(try await kubectl("get --raw /api/v1/nodes/w1/proxy/healthz", on: n1).out == "ok")
      let finished = try await n1.startCommand("kubernetes", "rotate-ca", "--finish")
        .result(within: .seconds(600))
      try #require(finished.code == 0, "\(finished)")
      #expect(try await tool(asRobot, w1).result().code == 22)
      #expect(try await tool(asAdmin + ["get", "nodes"], w1).result().code != 0)
      try await waitForNodes(["n1", "n2", "n3", "w1"], on: w1)
      #expect(try await kubectl("get --raw /api/v1/nodes/w1/proxy/healthz", on: n1).out == "ok")
    }

    private func loseEachNode(_ nodes: [Node]) async throws {
      _ = try await kubectl("create deployment web --image web --replicas 8", on: nodes[0])
      let query = "get pods --no-headers -o custom-columns=:.metadata.uid,:.spec.nodeName"
      var pods = ""
      try await eventually("eight pods are scheduled") {
        pods = try await kubectl(query, on: nodes[0]).out
        return pods.split(separator: "\n").count == 8 && !pods.contains("<none>")
      }
      for (index, node) in nodes[..<3].enumerated() {
        let reads = """
          for i in $(seq 60); do "$0" --kubeconfig "$1" get node w1 -o name || exit; done
          """
        let client = try tool(
          ["sh", "-c", reads, program, nodes[3].data + "/kubeconfig"], nodes[3])
        try await eventually("the worker's client reads") { client.lines.count >= 5 }
        node.kill()
        node.killComponents()
        let outcome = try await client.result(within: .seconds(180))
        #expect(outcome.code == 0, "\(outcome)")
        #expect(try await kubectl(query, on: nodes[(index + 1) % 3]).out == pods)
        try await node.start()
        try await node.readyComponents()
        try await node.succeed("status", "--wait-available")
        try await node.waitUntil("status", says: "kubernetes: 3 of 3 api servers ready")
      }
    }

    private func shrink(_ nodes: [Node]) async throws {
      let (n1, n3, w1) = (nodes[0], nodes[2], nodes[3])
      let kept = n1.folder.path + "/kept.pem"
      try FileManager.default.copyItem(
        atPath: w1.data + "/components/cluster/node.pem", toPath: kept)
      let asKubelet = [
        "curl", "--silent", "--fail", "--cacert", n1.data + "/kubernetes/ca.crt", "--cert", kept,
        "--header", "Impersonate-User: system:node:w1", "--header",
        "Impersonate-Group: system:nodes", "https://\(n1.address):6443/api/v1/services",
      ]
      #expect(try await tool(asKubelet, w1).result().code == 0)
      let removal = try await n1.succeed(
        "remove-node", "w1", "--force", "--reason", "test", "--timeout", "80s")
      #expect(removal.contains("w1 was drained."), "\(removal)")
      try await n3.succeed("leave")
      try await waitForNodes(["n1", "n2"], on: n1)
      #expect(try await tool(asKubelet, w1).result().code == 22)
      try await eventually("w1 runs nothing") { w1.componentProcesses.isEmpty }
      try await waitForNodes(["n3"], on: n3)
      #expect(try await kubectl("get deployment web", on: n3).err.contains("NotFound"))
    }

    private func prepare(_ node: Node, runtime: String) throws {
      node.launcher =
        ["/usr/bin/unshare", "--mount", Sandbox.componentFixtures + "/machine"]
        + node.launcher.suffix(1)
      node.flags = ["--kubernetes", Self.programs ?? ""]
      try node.setFlags(
        """
        --container-runtime-endpoint=unix://\(runtime)
        --volume-plugin-dir=/var/lib/plugins
        --cgroups-per-qos=false
        --enforce-node-allocatable=
        --eviction-hard=memory.available<1Mi
        """, of: "kubelet")
      // This limit is one of the whole machine.
      try node.setFlags("--conntrack-max-per-core=0", of: "kube-proxy")
    }

    private var program: String { (Self.programs ?? "") + "/kubectl" }

    private func tool(_ words: [String], _ node: Node) throws -> Tool {
      try Tool("ip", ["netns", "exec"] + node.launcher.suffix(1) + words, node.folder)
    }

    private func kubectl(_ line: String, on node: Node) async throws -> CommandResult {
      let muster = [Program.executable.path, "kubectl", "--data-dir", node.data]
      return try await tool(muster + line.components(separatedBy: " "), node).result()
    }

    /// Waits until exactly these Nodes exist, each Ready and with its role.
    private func waitForNodes(_ names: [String], on node: Node) async throws {
      let expected = names.map {
        "\($0) Ready \($0 == "w1" && names.count > 1 ? "<none>" : "control-plane")"
      }
      try await eventually("\(node.name) sees \(expected)", within: .seconds(180)) {
        // kubectl in a tight loop would take a processor from the nodes.
        try await Task.sleep(for: .milliseconds(500))
        let lines = try await kubectl("get nodes --no-headers", on: node).out.split(separator: "\n")
        return lines.map { $0.split(separator: " ").prefix(3).joined(separator: " ") } == expected
      }
    }

    private func measure(_ what: String, _ body: () async throws -> Void) async throws {
      let start = ContinuousClock.now
      try await body()
      print("\(what): \(ContinuousClock.now - start)")
    }
  }
}
