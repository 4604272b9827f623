// Getting the programs of Kubernetes: from a mirror, from a directory, and from the cluster.

import Foundation
import Testing

extension Sandbox {
  /// Returns a directory with programs that lead to stand-ins, also from a copy.
  func release(_ release: String) throws -> String {
    let target = try standIns(release)
    let path = directory.path + "/release-" + release
    mkdir(path, 0o700)
    for name in ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet"] {
      // Longer than one answer between nodes.
      let padding = name == "kubelet" ? String(repeating: "#", count: 5 << 20) : ""
      let script = "#!/bin/sh\nexec \(target)/\(name) \"$@\"\n\(padding)"
      try script.write(toFile: "\(path)/\(name)", atomically: true, encoding: .utf8)
      chmod("\(path)/\(name)", 0o755)
    }
    return path
  }
}

extension Program {
  @Suite("Getting the programs")
  struct DistributionTests {
    @Test("A download is verified and resumed, and nothing but whole sets get a folder")
    func downloads() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let server = try Tool(
          Sandbox.componentFixtures + "/mirror", [node.address], sandbox.directory)
        defer { server.process.terminate() }
        func fetch(_ mode: String, _ more: String...) async throws -> CommandResult {
          let mirror = "http://\(node.address):8080/\(mode)"
          return try await node.run(["init", "--fetch-only", "--from", mirror] + more)
        }
        try await eventually("the mirror answers") {
          try await fetch("good", "--version", "1.99").err.contains("404")
        }
        let refusals = [
          "wrong": "does not have the SHA-256", "link": "is no file", "other": "cannot unpack",
        ]
        for (mode, reason) in refusals {
          try? FileManager.default.removeItem(atPath: node.data)
          let result = try await fetch(mode)
          #expect(result.code == 65 && result.err.contains(reason), "\(result)")
          let names = try FileManager.default.contentsOfDirectory(atPath: node.data + "/programs")
          #expect(names == ["incoming"])
        }
        var directories: Set<String> = []
        for mode in ["cut", "moved"] {
          try FileManager.default.removeItem(atPath: node.data)
          let result = try await fetch(mode, "--version", "1.35/stable")
          try #require(result.code == 0, "\(result)")
          #expect(result.err.contains("the directory gets no lego"), "\(result)")
          directories.insert(String(result.out.dropLast()))
        }
        let directory = try #require(directories.first)
        #expect(directories.count == 1 && directory.contains("/programs/1.35.2-"))
        let files = try FileManager.default.subpathsOfDirectory(atPath: node.data + "/programs")
          .filter { $0 != "incoming" }
        for tool in ["helm", "restic"] {
          #expect(FileManager.default.isExecutableFile(atPath: "\(directory)/\(tool)"))
        }
        #expect(
          files.count == 1 + 15 + 2 + 2 * 2 && !files.contains { $0.hasSuffix("escaped") },
          "\(files)")
        let newest = try await fetch("good", "--with", "runc=1.5.0")
        #expect(newest.out.contains("/programs/1.36.2-"), "\(newest)")
        let request = try String(
          contentsOfFile: newest.out.dropLast() + "/request", encoding: .utf8)
        #expect(request.contains("/runc/releases/download/v1.5.0/"))
        let old = try await fetch("old")
        #expect(old.out.contains("/programs/1.34.3-"), "\(old)")
        #expect(
          old.err.contains("get containerd-static-2.2.7-") && old.err.contains("no more fixes"))
        #expect(old.err.ranges(of: "warning: the source lacks").count == 5)
        for words in [
          ["--with", "runc=new"], ["--with", "runc=1.4.3"],
          ["--version", "1.30"], ["--version", "latest"], ["--from", "http://a:b@c/"],
        ] {
          #expect(
            try await node.run(["init", "--fetch-only", "--from", directory] + words).code == 2)
        }
      }
    }

    @Test("A bare node gets the programs from its cluster before it joins, and for an upgrade")
    func fromCluster() async throws {
      try await withSandbox { sandbox in
        let n1 = sandbox.addNode("n1")
        let w1 = sandbox.addNode("w1")
        for node in [n1, w1] {
          try node.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
        }
        try "address: \(n1.address)".write(
          toFile: n1.data + "/agent.yaml", atomically: true, encoding: .utf8)
        try await n1.succeed("init", "--from", try sandbox.release("1.34.0"))
        for node in [n1, w1] { try await node.start() }
        try await n1.readyComponents()
        #expect(try await n1.succeed("get", "programs").contains(" kubelet="))

        let kubelet = n1.data + "/programs/current/kubelet"
        let original = try Data(contentsOf: URL(filePath: kubelet))
        try (original + Data("#".utf8)).write(to: URL(filePath: kubelet))
        let invitation = try await n1.invitation("--worker")
        let before = try await w1.status()
        let refused = try await w1.run("join", invitation, "--worker")
        #expect(refused.code == 65 && refused.err.contains("another digest"), "\(refused)")
        #expect(try await w1.status().cluster == before.cluster)
        try original.write(to: URL(filePath: kubelet))
        try await w1.succeed("join", invitation, "--worker")
        #expect(try await w1.readyComponents().keys.sorted() == ["kubelet"])

        try await n1.succeed("upgrade", try sandbox.release("1.34.1"), "--no-backup")
        w1.kill()
        try await w1.start()
        try await w1.readyComponents()
        #expect(try await w1.components().version == "1.34.1")
        let link = try FileManager.default.destinationOfSymbolicLink(
          atPath: w1.data + "/programs/current")
        #expect(try await n1.succeed("get").contains(link))

        #expect(try await n1.run("init", "--version", "1.35").err.contains("muster upgrade 1.35"))
        #expect(try await n1.run("enable", "dns").err.contains("has no coredns"))
        #expect(try await n1.run("enable", "kubeflow").err.contains("kubectl apply"))
        #expect(try await n1.run("reset").code == 3)
        try await w1.succeed("leave", "--yes")
        let alone = try await w1.status().cluster
        try await w1.succeed("reset")
        #expect(try await w1.status().cluster != alone)
        #expect(try await w1.readyComponents()["kube-apiserver"] != nil)
      }
    }
  }
}
