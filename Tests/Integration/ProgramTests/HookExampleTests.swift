// The example hooks for kubeadm, k3s and MicroK8s, run as an agent runs them. Fake programs record
// the commands that the hooks run.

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
        for program in ["systemctl", "kubeadm", "k3s", "microk8s", "kubectl", "muster"] {
          let script = """
            #!/bin/bash
            cd "\(directory.path)"
            echo "\(program) $*" >> asked
            if [[ "\(program) $1" == "kubeadm token" ]]; then echo abcdef.0123456789abcdef; fi
            if [[ "\(program) $1" == "kubeadm config" ]]; then cat defaults || true; fi
            if [[ "\(program) $1" == "kubeadm join" ]]; then cp "$3" configuration; fi
            if [[ "\(program) $1" == "microk8s add-node" ]]; then cat strings; fi
            if [[ "\(program) $1" == "microk8s kubectl" ]]; then cat known || true; fi
            if [[ "\(program) $1" == "microk8s join" ]]; then
              touch "$SNAP_DATA/var/lock/no-cert-reissue"
            fi
            if [[ "\(program) $1" == "microk8s remove-node" ]]; then rm known; exit 1; fi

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
          "K3S_DATA_DIR": path("k3s"), "K3S_CONFIG_DIR": path("k3s-etc"), "K3S_PATIENCE": "0",
          "SNAP_DATA": path("snap"), "KUBEADM_INIT": path("init.yaml"),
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

    @Test("kubeadm and k3s get certificates for muster's datastore before they start")
    func datastore() throws {
      try withMachine { machine in
        try machine.write(
          "KUBEADM_DATASTORE=yes\nDATASTORE_ENDPOINTS=https://10.0.0.1:2379\n", "settings")
        #expect(try machine.run("k3s", "formed", about: "n2", isSelf: true).code == 0)
        #expect(try machine.takeCommands().isEmpty, "only the first node starts alone")
        try makeCA(machine, "data/received/pki")
        for file in ["data/received/token", "k3s/server/token", "k3s/server/agent-token"] {
          try machine.write("secret\n", file)
        }
        for (example, start) in [("k3s", "enable --now k3s"), ("kubeadm", "kubeadm join")] {
          #expect(try machine.run(example, "joined", about: "n2", isSelf: true).code == 0)
          let parts = try machine.takeCommands().joined().components(separatedBy: start)
          #expect(parts.count == 2 && parts[0].contains("muster datastore credentials"))
        }
        let configuration = machine.text("k3s-etc/config.yaml.d/50-muster.yaml")
        #expect(configuration.contains(#"datastore-endpoint: "https://10.0.0.1:2379""#))
        #expect(!configuration.contains("server:"))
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

    @Test("k3s: a node forms a cluster, joins with the received token, leaves, and deletes others")
    func k3s() throws {
      try withMachine { machine in
        try machine.write("server token\n", "k3s/server/token")
        try machine.write("agent token\n", "k3s/server/agent-token")
        #expect(try machine.run("k3s", "formed", about: "n2", isSelf: true).code == 0)
        let file = "k3s-etc/config.yaml.d/50-muster.yaml"
        let agentToken = "agent-token-file: \"\(machine.path("k3s-etc/muster-agent-token"))\"\n"
        #expect(machine.text(file) == "node-name: \"n2\"\ncluster-init: true\n" + agentToken)
        #expect(machine.text("data/bundle/control-plane/agent-token").count == 64)
        #expect(machine.text("data/bundle/control-plane/token") == "server token\n")
        #expect(machine.text("data/bundle/worker/token") == "agent token\n")
        #expect(try machine.takeCommands() == ["systemctl enable --now k3s"])

        #expect(try machine.run("k3s", "joined", about: "n2", isSelf: true).code == 1)
        try machine.write("given\n", "data/received/token")
        try machine.write("own", "k3s/server/db/etcd")
        let outcome = try machine.run("k3s", "joined", about: "n2", isSelf: true)
        // The fake k3s creates no new tokens that the hook could pass on.
        #expect(outcome.err.contains("server/token"), "\(outcome)")
        let line = "server: \"https://10.0.0.1:6443\"\n"
        let token = "token-file: \"\(machine.path("data/received/token"))\"\n"
        #expect(machine.text(file) == "node-name: \"n2\"\n" + line + token)
        #expect(machine.text("k3s/server.left/db/etcd") == "own")
        #expect(try machine.takeCommands() == ["systemctl stop k3s", "systemctl enable --now k3s"])
        try machine.write("server token\n", "k3s/server/token")
        try machine.write("server token\n", "k3s/server/agent-token")
        #expect(try machine.run("k3s", "joined", about: "n2", isSelf: true).code == 0)
        #expect(!machine.exists("data/bundle/worker/token"), "no worker gets the servers' token")
        #expect(try machine.takeCommands() == ["systemctl enable --now k3s"])

        #expect(try machine.run("k3s", "left", about: "n2", isSelf: true).code == 0)
        #expect(!machine.exists(file) && !machine.exists("data/bundle"))
        #expect(
          try machine.takeCommands() == [
            "systemctl disable --now k3s-agent", "systemctl disable --now k3s",
          ])
        _ = try machine.run("k3s", "removed", about: "n3", isSelf: false)
        #expect(try machine.takeCommands() == ["k3s kubectl delete node n3 --ignore-not-found"])
        _ = try machine.run("k3s", "joined", about: "n2", isSelf: true, role: "worker")
        #expect(machine.text(file).contains("server: \"https://127.0.0.1:16443\"\n"))
        #expect(
          try machine.takeCommands() == [
            "systemctl disable --now k3s", "systemctl enable --now k3s-agent",
          ])
      }
    }

    @Test("MicroK8s: its own commands invite, join, leave and remove nodes")
    func microk8s() throws {
      try withMachine { machine in
        try machine.write("", "snap/var/lock/ha-cluster")
        try machine.write(
          """
          microk8s join 192.0.2.1:25000/token/check
          microk8s join 10.0.0.2:25000/token/check

          """, "strings")
        let own = "10.0.0.2:25000/token/check\n"
        for _ in 0..<2 {
          #expect(try machine.run("microk8s", "formed", about: "n2", isSelf: true).code == 0)
          for role in ["control-plane", "worker"] {
            #expect(machine.text("data/bundle/\(role)/microk8s") == own)
          }
        }
        #expect(try machine.takeCommands().count { $0.hasPrefix("microk8s add-node") } == 1)

        let without = try machine.run("microk8s", "joined", about: "n2", isSelf: true)
        #expect(without.code == 1 && without.err.contains("see bundle/"), "\(without)")
        try machine.write("10.0.0.1:25000/given/check\n", "data/received/microk8s")
        for attempt in 0..<2 {
          let outcome = try machine.run("microk8s", "joined", about: "n2", isSelf: true)
          #expect(outcome.code == 0, "\(outcome)")
          let asked = try machine.takeCommands()
          #expect(
            asked.contains("microk8s join 10.0.0.1:25000/given/check") == (attempt == 0), "\(asked)"
          )
          #expect(machine.text("data/bundle/worker/microk8s") == own)
        }
        #expect(try machine.run("microk8s", "left", about: "n2", isSelf: true).code == 0)
        #expect(try machine.takeCommands() == ["microk8s leave"])
        #expect(!machine.exists("data/bundle"))

        try FileManager.default.removeItem(
          atPath: machine.path("snap/var/lock/no-cert-reissue"))
        #expect(
          try machine.run("microk8s", "joined", about: "n2", isSelf: true, role: "worker").code == 0
        )
        #expect(try machine.takeCommands() == ["microk8s join 10.0.0.1:25000/given/check --worker"])

        // MicroK8s exits with 1 even if it removed the node.
        try machine.write("node/n3\n", "known")
        #expect(try machine.run("microk8s", "removed", about: "n3", isSelf: false).code == 0)
        #expect(try machine.takeCommands().contains("microk8s remove-node n3 --force"))
        #expect(try machine.run("microk8s", "removed", about: "n3", isSelf: false).code == 0)
        #expect(try !machine.takeCommands().contains { $0.contains("remove-node") })
      }
    }
  }
}
