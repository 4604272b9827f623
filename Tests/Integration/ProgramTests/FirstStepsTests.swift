// What a new operator sees: help, advice on a fresh machine, init, join and the first status.

import Foundation
import Testing

extension Program {
  @Suite("The first steps")
  struct FirstStepsTests {
    private static let secret = "00112233445566778899aabbccddeeff"

    /// The commands that make a node or need none, and those that only list their subcommands.
    private static let independent: Set<String> = [
      "init", "agent", "restore", "import", "apiserver-proxy", "version", "help", "kubernetes",
      "maintenance", "datastore", "completion",
    ]

    /// The arguments that commands require.
    private static let arguments = [
      "join": "127.0.0.1:1/\(secret)/\(secret)", "kubectl": "get pods", "set": "voters=3",
      "unset": "kubelet.max-pods", "upgrade": "1.35", "backup": "file", "remove-node": "n2",
      "role": "n2 worker", "fence": "n2", "enable": "dns", "disable": "dns", "restart": "--all",
      "reboot": "--all", "show": "1", "diff": "1 2", "why": "ha", "what-if": "remove n2",
      "bisect": "--expect ha.canLose>=1", "export": "file", "bundle": "file",
      "kubernetes upgrade": "--from folder", "kubernetes flags": "kubelet",
      "maintenance enter": "n2", "maintenance exit": "n2", "token revoke": "0123456789abcdef",
      "user add": "ann --role view", "user revoke": "ann",
      "datastore credentials": "folder", "datastore export": "file",
      "datastore import": "--empty", "datastore copy": "--from http://127.0.0.1:1",
      "images remove": "web:1", "volume move": "shop/data n2", "volume restore": "shop/data",
      "digest-folder": ".", "undo": "namespace/shop", "history forget": "secret/token",
    ]

    @Test("On a fresh machine every command names init and join, and creates no data directory")
    func freshMachine() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("fresh")
        var interface = PublicInterface()
        let help = try MusterProcess(["--experimental-dump-help"], in: sandbox.directory)
        try interface.add(help: try await help.result().out)
        let commands = interface.sorted.filter { $0.hasPrefix("command muster ") }
          .map { String($0.trimmingPrefix("command muster ")) }
        #expect(commands.count > 60)
        for command in commands where !Self.independent.contains(command) {
          let words = "\(command) \(Self.arguments[command] ?? "")".split(separator: " ")
          let result = try await MusterProcess(
            words.map(String.init) + ["--data-dir", node.data], in: sandbox.directory,
            launcher: ["/usr/bin/env", "-C", sandbox.directory.path]
          ).result()
          let text = result.out + result.err
          #expect(
            text.contains("muster init --data-dir \(node.data)") && text.contains("muster join"),
            "\(command): \(result)")
          let showsOptions = command == "agent-options"
          #expect(result.code == (showsOptions ? 0 : 1), "\(command): \(result)")
        }
        #expect(!FileManager.default.fileExists(atPath: node.data))
        mkdir(node.data, 0o700)
        let doctor = try await node.run("doctor").out
        #expect(doctor.contains("next: muster init") && !doctor.contains("muster agent"))
      }
    }

    @Test("A user without permission is sent to sudo, and not to init")
    func noPermission() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        mkdir(node.data, 0)
        defer { chmod(node.data, 0o700) }
        // Without its capabilities, root obeys the modes of files.
        let launcher = geteuid() == 0 ? ["/usr/bin/setpriv", "--bounding-set=-all"] : []
        for command in ["status", "doctor", "kubectl", "config", "start", "events", "repair"] {
          let result = try await MusterProcess(
            [command, "--data-dir", node.data], in: sandbox.directory, launcher: launcher
          ).result()
          let text = result.out + result.err
          #expect(text.contains("sudo") && !text.contains("muster init"), "\(command): \(result)")
        }
      }
    }

    @Test("Help fits one screen, and begins with init and MicroK8s's five commands")
    func help() async throws {
      try await withSandbox { sandbox in
        let lines = try await MusterProcess(["--help"], in: sandbox.directory).result().lines
        let names = lines.compactMap { $0.prefixMatch(of: /\s\s([a-z-]+)/)?.1 }
        #expect(names.prefix(6) == ["init", "add-node", "join", "leave", "remove-node", "status"])
        #expect(lines.count <= 24 && lines.contains { $0.contains("muster help all") })
      }
    }

    @Test(
      "init refuses an unusable value before it writes anything",
      arguments: [
        ("--name=a_b", "cannot be used"), ("--address=0.0.0.0", "cannot be reached"),
        ("--address=203.0.113.9", "does not have that address"),
        ("--pod-range=many", "--pod-range: "), ("--pod-range=127.0.0.0/8", "address of a node"),
        ("--pod-range=203.0.113.0/30", "too small"),
        ("--service-range=203.0.113.0/29", "must be a /12"),
        ("--cluster-domain=a b", "is no domain"), ("--fetch-only", "starts no node"),
      ])
    func unusable(flag: String, reason: String) async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let result = try await node.run(
          "init", "--from", sandbox.directory.path, "--name=n1", "--address", node.address, flag)
        #expect(result.code == 2 && result.err.contains(reason), "\(result)")
        #expect(!FileManager.default.fileExists(atPath: node.data))
      }
    }

    @Test("A node that has joined under two other names still starts with its first options")
    func renamedTwice() async throws {
      try await withSandbox { sandbox in
        let n1 = try await sandbox.startNode("n1")
        let w1 = try await sandbox.startNode("w1")
        try await w1.succeed("join", try await n1.invitation(), "--worker", "--name=second")
        try await w1.succeed("leave")
        try await n1.succeed("remove-node", "second")
        try await w1.succeed("join", try await n1.invitation(), "--worker", "--name=third")
        #expect(try await w1.stop() == 0)
        try await w1.start()
      }
    }

    @Test("A renamed node keeps the settings that its objects depend on, and its users")
    func renamedWithSettings() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        try node.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
        try await node.succeed(
          "init", "--from", try sandbox.release("1.34.0"), "--address", node.address)
        try await node.start()
        try await node.readyComponents()
        try await node.succeed("user", "add", "reader", "--role", "view")
        let key = try await node.succeed("get", "secrets.key")
        try #require(key.hasPrefix("sha256:"))
        try await node.succeed("set", "load-balancer=No")
        #expect(try await node.stop() == 0)

        node.launcher = ["/bin/sh", "-c", "exec \"$0\" agent --name new --data-dir '\(node.data)'"]
        try await node.start()
        #expect(try await node.status().nodes.map(\.name) == ["new"])
        #expect(try await node.succeed("get", "secrets.key") == key)
        #expect(try await node.succeed("user", "list").contains("reader"))
        try await node.readyComponents()
        #expect(try await node.succeed("get", "load-balancer") == "off\n")
        try await node.succeed("unset", "load-balancer")
        #expect(try await node.succeed("get", "load-balancer") == "on\n")
      }
    }

    @Test("The options of init last, and hold for a machine that joins without them")
    func initAndJoin() async throws {
      try await withSandbox { sandbox in
        let n1 = sandbox.addNode("n1")
        let n2 = sandbox.addNode("n2")
        for node in [n1, n2] {
          try node.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
          // As under systemd, the agent gets neither a name nor an address.
          node.launcher = ["/bin/sh", "-c", "exec \"$0\" agent --data-dir '\(node.data)'"]
        }
        let command = [
          "init", "--from", try sandbox.release("1.34.0"), "--name=first", "--address", n1.address,
          "--pod-range=198.18.0.0/20", "--service-range=198.19.0.0/24",
        ]
        for _ in 1...2 { try #require(try await n1.run(command).code == 0) }
        try await n1.start()
        try await n1.readyComponents()
        try await n1.waitUntil("status", says: "ready, release 1.34.0\n")
        #expect(try await n1.succeed("status").contains("\nbackup: none is recorded"))
        for flag in ["--name=other", "--address=\(n2.address)", "--pod-range=198.18.0.0/21"] {
          let result = try await n1.run(command + [flag])
          #expect(result.code == 6 && result.err.contains("nothing was changed"), "\(result)")
        }
        #expect(try await n1.stop() == 0)
        #expect(try await n1.run(command).err.contains("Start it with: muster agent"))
        try await n1.start()

        let join = ["join", try await n1.invitation(), "--name=second", "--address", n2.address]
        try #require(try await n2.run(join).err.contains("first start the agent"))
        try await n2.start()
        let joined = try await n2.run(join)
        #expect(
          joined.out == "Contacting cluster at \(n1.address)\nSuccessfully joined the cluster.\n")
        #expect(joined.err.contains("server second, at \(n2.address)\n"))
        #expect(joined.err.contains("Kubernetes is starting") && !joined.err.contains("archive"))
        try await n2.readyComponents()
        #expect(try await n2.status().nodes.map(\.name) == ["first", "second"])
        let flags = try await n2.succeed("kubernetes", "flags", "kube-controller-manager")
        #expect(flags.contains("=198.18.0.0/20") && flags.contains("=198.19.0.0/24"))
      }
    }
  }
}
