// `muster kubernetes rotate-ca` with real agents, and muster's own Kubernetes API.

import Foundation
import Testing

extension Program {
  @Suite("The rotation of the Kubernetes CA")
  struct RotateCATests {
    private func caFile(_ node: Node, _ name: String = "ca.crt") throws -> String {
      try String(contentsOfFile: "\(node.data)/kubernetes/\(name)", encoding: .utf8)
    }

    private func codes(_ credentials: [String], on nodes: [Node]) async throws -> [Int] {
      var codes: [Int] = []
      for node in nodes {
        codes.append(
          try await KubernetesClient(node, credentials: credentials).get("/api/v1/nodes").code)
      }
      return codes
    }

    @Test("An old kubeconfig works until the rotation is finished, and every node follows")
    func rotation() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let worker = try await sandbox.startNode("w1")
        try await nodes[0].admit(worker, worker: true)
        let old = try KubernetesClient(nodes[0]).credentials
        let first = try ["ca.crt", "ca.key"].map { try caFile(nodes[2], $0) }
        #expect(try await nodes[0].run("kubernetes", "rotate-ca", "--finish").code == 3)
        #expect(try await nodes[2].stop() == 0)
        let refused = try await nodes[0].run("kubernetes", "rotate-ca")
        #expect(refused.code == 5 && refused.err.contains("n3 does not answer"), "\(refused)")
        try await nodes[2].start()

        try await nodes[1].succeed("kubernetes", "rotate-ca")
        let new = try KubernetesClient(nodes[1]).credentials
        #expect(try await codes(old, on: nodes) == [200, 200, 200])
        #expect(try await codes(new, on: nodes) == [200, 200, 200])
        try await eventually("the worker trusts both") {
          try caFile(worker) == caFile(nodes[0])
        }
        let doctor = try await nodes[0].run("doctor", "--check", "K8S-01")
        #expect(doctor.out.contains("rotate-ca --finish"), "\(doctor)")
        // The same command again begins no further rotation.
        try await nodes[2].succeed("kubernetes", "rotate-ca")
        #expect(try await worker.stop() == 0)
        let finished = try await nodes[0].run("kubernetes", "rotate-ca", "--finish")
        #expect(finished.code == 0 && finished.err.contains("its key to archive/"), "\(finished)")
        for node in nodes {
          let kept = try #require(node.archived("ca-retired-"))
          let texts = try ["ca.crt", "ca.key"].map {
            try String(contentsOfFile: "\(kept)/\($0)", encoding: .utf8)
          }
          #expect(
            texts.map { $0.split(separator: "\n") } == first.map { $0.split(separator: "\n") })
        }
        #expect(try await nodes[0].events().count { $0.type == "kubernetes-ca.rotated" } == 3)
        #expect(try await codes(new, on: nodes) == [200, 200, 200])
        #expect(try await codes(["--insecure"] + old[2...], on: nodes) == [401, 401, 401])

        // A worker that was away, and a node whose files are put back.
        #expect(try await nodes[2].stop() == 0)
        for (name, text) in zip(["ca.crt", "ca.key"], first) {
          try Data(text.utf8).write(to: URL(filePath: "\(nodes[2].data)/kubernetes/\(name)"))
        }
        for node in [nodes[2], worker] {
          try await node.start()
          try await eventually("\(node.name) trusts only the new CA") {
            try caFile(node) == caFile(nodes[0])
          }
        }
        #expect(try caFile(nodes[2], "ca.key") == caFile(nodes[0], "ca.key"))
        #expect(!FileManager.default.fileExists(atPath: worker.data + "/kubernetes/ca.key"))
      }
    }
  }
}
