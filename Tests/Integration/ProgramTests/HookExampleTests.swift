// The example hook for kubeadm, run as an agent runs it. Fake programs record the commands that it
// runs.

import Foundation
import Testing

extension Program {
  @Suite("Examples of hooks")
  struct HookExampleTests {
    /// A directory that looks like a machine to the hooks, with fake programs.
    private struct HookMachine {
      let directory: URL
      private static let tools = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .deletingLastPathComponent()
        .deletingLastPathComponent().deletingLastPathComponent().appendingPathComponent(
          "tools/packaging/examples/hooks")

      init() throws {
        directory = URL(fileURLWithPath: "/tmp/muster-examples-\(UUID().uuidString)")
        try write("", "asked")
        for program in ["systemctl", "kubeadm", "kubectl", "muster"] {
          let script = """
            #!/bin/bash
            cd "\(directory.path)"
            echo "\(program) $*" >> asked
            if [[ "\(program) $1" == "kubeadm token" ]]; then echo abcdef.0123456789abcdef; fi
            if [[ "\(program) $1" == "kubeadm config" ]]; then cat defaults || true; fi
            if [[ "\(program) $1" == "kubeadm join" ]]; then cp "$3" configuration; fi

            """
          try write(script, "bin/" + program)
          try FileManager.default.setAttributes(
            [.posixPermissions: 0o755], ofItemAtPath: path("bin/" + program))
        }
      }

      func end() { try? FileManager.default.removeItem(at: directory) }
      func path(_ name: String) -> String { directory.appendingPathComponent(name).path }
      func exists(_ name: String) -> Bool { FileManager.default.fileExists(atPath: path(name)) }
      func text(_ name: String) -> String {
        (try? String(contentsOfFile: path(name), encoding: .utf8)) ?? ""
      }
      func write(_ text: String, _ name: String) throws {
        let file = directory.appendingPathComponent(name)
        try FileManager.default.createDirectory(
          at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
        try text.write(to: file, atomically: true, encoding: .utf8)
      }

      /// Returns the commands that hooks ran since the last call.
      func takeCommands() throws -> [String] {
        let lines = text("asked").split(separator: "\n").map(String.init)
        try write("", "asked")
        return lines
      }

      /// Runs a hook, and returns its exit code and standard error.
      func run(
        _ example: String, _ hook: String, about: String, isSelf: Bool,
        role: String = "control-plane", _ extra: [String: String] = [:]
      ) throws -> (code: Int32, err: String) {
        let data = path("data")
        try write(
          """
          {"hook":"\(hook)",\
          "about":[{"id":"1","name":"\(about)","clusterAddress":"10.0.0.2:25000"}],\
          "before":{"node":null,"endpoints":["10.0.0.1:6443"]},\
          "after":{"endpoints":["10.0.0.1:6443","10.0.0.2:6443"]}}

          """, "input")
        let process = Process()
        process.executableURL = Self.tools.appendingPathComponent(example)
        process.environment = [
          "PATH": "\(path("bin")):/usr/bin:/bin", "MUSTER_HOOK": hook, "MUSTER_NODE": "n2",
          "MUSTER_ROLE": role, "MUSTER_ABOUT": about, "MUSTER_ABOUT_SELF": isSelf ? "yes" : "no",
          "MUSTER_DATA_DIR": data, "MUSTER_RECEIVED": data + "/received",
          "MUSTER_HOOK_SETTINGS": path("settings"), "KUBERNETES_DIR": path("kubernetes"),
          "KUBEADM_INIT": path("init.yaml"),
        ].merging(extra) { $1 }
        process.standardInput = try FileHandle(forReadingFrom: URL(fileURLWithPath: path("input")))
        try write("", "err")
        process.standardError = try FileHandle(
          forWritingTo: URL(fileURLWithPath: path("err")))
        try process.run()
        process.waitUntilExit()
        return (process.terminationStatus, text("err"))
      }
    }

    private func withMachine(_ body: (HookMachine) throws -> Void) throws {
      let machine = try HookMachine()
      defer { machine.end() }
      try body(machine)
    }

    private static let pki = [
      "ca.crt", "ca.key", "sa.key", "sa.pub", "front-proxy-ca.crt", "front-proxy-ca.key",
      "etcd/ca.crt", "etcd/ca.key",
    ]

    /// Creates the files of a CA like kubeadm's.
    private func makeCA(_ machine: HookMachine, _ directory: String) throws {
      for file in Self.pki { try machine.write("content of \(file)\n", "\(directory)/\(file)") }
      let process = Process()
      process.executableURL = URL(fileURLWithPath: "/usr/bin/openssl")
      process.arguments = [
        "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-subj", "/CN=kubernetes", "-keyout", "/dev/null", "-out",
        machine.path("\(directory)/ca.crt"),
      ]
      process.standardError = FileHandle.nullDevice
      try process.run()
      process.waitUntilExit()
      try #require(process.terminationStatus == 0)
    }

    @Test("kubeadm gets certificates for muster's datastore before it starts")
    func datastore() throws {
      try withMachine { machine in
        try machine.write("KUBEADM_DATASTORE=yes\n", "settings")
        try makeCA(machine, "data/received/pki")
        try machine.write("secret\n", "data/received/token")
        #expect(try machine.run("kubeadm", "joined", about: "n2", isSelf: true).code == 0)
        let parts = try machine.takeCommands().joined().components(separatedBy: "kubeadm join")
        #expect(parts.count == 2 && parts[0].contains("muster datastore credentials"))
      }
    }

    @Test("kubeadm: the first node initializes Kubernetes, and puts joiners' files into bundle/")
    func kubeadmForms() throws {
      try withMachine { machine in
        try machine.write("", "init.yaml")
        try makeCA(machine, "kubernetes/pki")
        for _ in 0..<2 {
          let outcome = try machine.run("kubeadm", "formed", about: "n2", isSelf: true)
          #expect(outcome.code == 0, "\(outcome)")
          for file in Self.pki {
            let given = "data/bundle/control-plane/pki/\(file)"
            #expect(machine.text(given) == machine.text("kubernetes/pki/\(file)"))
            let mode = try FileManager.default.attributesOfItem(atPath: machine.path(given))
            #expect(mode[.posixPermissions] as? Int == 0o600)
          }
          #expect(!machine.exists("data/bundle/worker/pki/ca.key"))
          #expect(machine.text("data/bundle/worker/token") == "abcdef.0123456789abcdef\n")
        }
        try machine.write("", "kubernetes/admin.conf")
        _ = try machine.takeCommands()
        _ = try machine.run("kubeadm", "formed", about: "n2", isSelf: true)
        #expect(
          try machine.takeCommands() == [
            "systemctl enable --now kubelet",
            "kubeadm token create --ttl 0 --description muster:n2",
          ])
      }
    }

    @Test(
      "kubeadm: a node joins once, with the files that it received and no secret in an argument"
    )
    func kubeadmJoins() throws {
      try withMachine { machine in
        let without = try machine.run("kubeadm", "joined", about: "n2", isSelf: true)
        #expect(without.code == 1 && without.err.contains("no token"), "\(without)")
        #expect(try machine.takeCommands().isEmpty)
        try makeCA(machine, "data/received/pki")
        try machine.write("abcdef.0123456789abcdef\n", "data/received/token")
        let outcome = try machine.run("kubeadm", "joined", about: "n2", isSelf: true)
        #expect(outcome.code == 0, "\(outcome)")
        let asked = try machine.takeCommands()
        #expect(asked.contains { $0.hasPrefix("kubeadm join --config ") }, "\(asked)")
        #expect(asked.contains("systemctl enable --now kubelet"))
        #expect(!asked.contains { $0.contains("abcdef") })
        let configuration = machine.text("configuration")
        #expect(configuration.hasPrefix("apiVersion: kubeadm.k8s.io/v1beta4\n"))
        #expect(configuration.contains("apiServerEndpoint: \"10.0.0.1:6443\""))
        #expect(configuration.contains("token: \"abcdef.0123456789abcdef\""))
        #expect(configuration.contains("controlPlane: {}"))
        let hash = try #require(configuration.firstMatch(of: /sha256:([0-9a-f]+)/)?.1)
        #expect(hash.count == 64)
        #expect(machine.text("kubernetes/pki/etcd/ca.key") == "content of etcd/ca.key\n")
        #expect(!machine.exists("data/received/.kubeadm.yaml"))
        try machine.write("", "kubernetes/kubelet.conf")
        _ = try machine.run("kubeadm", "joined", about: "n2", isSelf: true)
        #expect(try machine.takeCommands() == ["systemctl enable --now kubelet"])
      }
    }

    @Test(
      "kubeadm: a worker joins through the proxy; a node that leaves is reset, and others delete it"
    )
    func kubeadmWorkers() throws {
      try withMachine { machine in
        try makeCA(machine, "data/received/pki")
        try machine.write("abcdef.0123456789abcdef\n", "data/received/token")
        // The defaults that an older kubeadm prints.
        try machine.write(
          "apiVersion: kubeadm.k8s.io/v1beta3\ncaCertPath: /etc/kubernetes/pki/ca.crt\n", "defaults"
        )
        let outcome = try machine.run(
          "kubeadm", "joined", about: "n2", isSelf: true, role: "worker")
        #expect(outcome.code == 0, "\(outcome)")
        #expect(machine.text("configuration").hasPrefix("apiVersion: kubeadm.k8s.io/v1beta3\n"))
        #expect(machine.text("configuration").contains("\"127.0.0.1:16443\""))
        #expect(!machine.text("configuration").contains("controlPlane"))
        #expect(!machine.exists("kubernetes/pki"))
        _ = try machine.takeCommands()
        for hook in ["left", "removed"] {
          _ = try machine.run("kubeadm", hook, about: "n2", isSelf: true)
          #expect(
            try machine.takeCommands() == [
              "kubeadm reset --force", "systemctl disable --now kubelet",
            ])
          _ = try machine.run("kubeadm", hook, about: "n3", isSelf: false)
          #expect(try machine.takeCommands() == [])
        }
        try machine.write("", "kubernetes/admin.conf")
        _ = try machine.run("kubeadm", "left", about: "n3", isSelf: false)
        #expect(
          try machine.takeCommands() == [
            "kubectl --kubeconfig \(machine.path("kubernetes/admin.conf")) delete node n3 "
              + "--ignore-not-found"
          ])
        try makeCA(machine, "kubernetes/pki")
        try machine.write("oldone.0123456789abcdef\n", "data/bundle/worker/token")
        #expect(try machine.run("kubeadm", "removed", about: "n3", isSelf: false).code == 0)
        #expect(try machine.takeCommands().contains("kubeadm token delete oldone"))
        #expect(machine.text("data/bundle/worker/token") == "abcdef.0123456789abcdef\n")
        for hook in ["role-changed", "endpoints-changed", "quorum-lost", "quorum-back"] {
          #expect(try machine.run("kubeadm", hook, about: "", isSelf: false).code == 0)
        }
        #expect(try machine.takeCommands() == [])
      }
    }
  }
}
