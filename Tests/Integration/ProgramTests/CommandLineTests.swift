// The output and the exit codes of commands that need no agent.

import Foundation
import Testing

extension Program {
  @Suite("The command line")
  struct CommandLineTests {
    static let usageErrors: [[String]] = [
      ["bogus"], ["--bogus"], ["join"], ["join", "nonsense"], ["remove-node"],
      ["join", "127.0.0.1/00112233445566778899aabbccddeeff/00112233445566778899aabbccddeeff"],
      [
        "join", "127.0.0.1:99999/00112233445566778899aabbccddeeff/00112233445566778899aabbccddeeff",
      ],
      ["join", "127.0.0.1:25000/short/00112233445566778899aabbccddeeff"],
      ["status", "--format", "bogus"], ["nodes", "-o"], ["nodes", "--watch", "-o", "json"],
      ["add-node", "--token-ttl", "0"], ["add-node", "--token-ttl", "0s"],
      ["add-node", "--token-ttl=-5"], ["add-node", "--token-ttl", "1x"],
      ["add-node", "--token-ttl", "m"], ["add-node", "--token-ttl", ""],
      ["add-node", "--token-ttl", "1m1h"], ["add-node", "--token-ttl", "1h30"],
      ["add-node", "--token-ttl", "1.5h"], ["add-node", "--token-ttl", "\u{0663}m"],
      ["add-node", "--token-ttl", "99999999999999999999"],
      ["add-node", "--token-ttl", "9223372036854775807h"],
      ["add-node", "--uses=-1"], ["add-node", "--worker", "--control-plane"],
      ["add-node", "--token", "abc"], ["add-node", "--token-file", "/dev/null"],
      ["add-node", "--token", "00112233445566778899aabbccddeeff", "--token-file", "token"],
      ["add-node", "--token", "0011223344556677 899aabbccddeeff"],
      ["events", "5..x"], ["events", "0"], ["events", "--since", "lately"],
      ["events", "--until", "2026-02-30T00:00:00Z"], ["events", "--follow", "--reverse"],
      ["agent", "--cluster-port", "x"], ["token", "revoke"], ["timeline", "x.PNG"],
      ["restart", "--dry-run"], ["rollout", "pause", "-ojson"], ["completion", "csh"],
      ["set", "voters"], ["set", "voters=3", "5"],
    ]

    @Test("A usage error exits with 2, and prints to standard error only", arguments: usageErrors)
    func usageError(_ arguments: [String]) async throws {
      try await withSandbox { sandbox in
        let outcome = try await MusterProcess(
          arguments, in: sandbox.directory, environment: ["MUSTER_DATA_DIR": sandbox.directory.path]
        ).result()
        #expect(outcome.code == 2, "\(outcome)")
        #expect(outcome.out.isEmpty)
        #expect(outcome.err.hasPrefix("error: "), "\(outcome)")
      }
    }

    @Test(
      "Help goes to standard output, and exits with 0",
      arguments: [[], ["--help"], ["help", "join"], ["join", "--help"], ["token", "list", "-h"]])
    func help(_ arguments: [String]) async throws {
      try await withSandbox { sandbox in
        let outcome = try await MusterProcess(arguments, in: sandbox.directory).result()
        #expect(outcome.code == 0)
        #expect(outcome.out.contains("USAGE: muster"), "\(outcome)")
        #expect(outcome.err.isEmpty)
      }
    }

    @Test(
      "An error in a file of settings has its line",
      arguments: ["failover=maybe", "failover", "dns=no", "dns.zones=missing", "voters=2"])
    func settingsFile(line: String) async throws {
      try await withSandbox { sandbox in
        let path = sandbox.directory.path + "/list"
        try "\u{feff}dns=YES\r\n\r\n# more\r\n\(line)\r\n".write(
          toFile: path, atomically: true, encoding: .utf8)
        let outcome = try await sandbox.addNode("nobody").run("set", "--file", path)
        #expect(outcome.code == 2 && outcome.err.contains("\(path):4"), "\(outcome)")
      }
    }

    @Test("In a file of settings a tab may precede a comment, and quotes are named as the cause")
    func settingsAsSaved() async throws {
      try await withSandbox { sandbox in
        let path = sandbox.directory.path + "/list"
        func outcome(_ line: String) async throws -> CommandResult {
          try line.write(toFile: path, atomically: true, encoding: .utf8)
          return try await sandbox.addNode("nobody").run("set", "--file", path)
        }
        #expect(try await outcome("dns=on\t# why").err.hasPrefix("muster is not running"))
        for key in ["registry.docker.io", "notify.to", "acme.directory"] {
          let refused = try await outcome("\(key)=\"https://a.example\"")
          #expect(refused.code == 2 && refused.err.contains("Quotes are part"), "\(refused)")
        }
      }
    }

    @Test("An option with a long dash is refused, and not taken for the name of a file")
    func longDash() async throws {
      try await withSandbox { sandbox in
        let outcome = try await sandbox.addNode("nobody").run("backup", "—passphrase")
        #expect(outcome.code == 2 && outcome.err.contains("long dash"), "\(outcome)")
      }
    }

    @Test("Durations are a number of seconds or units from large to small")
    func durations() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("nobody")
        for text in ["90", "90s", "5m", "1h30m", "2d1h1m1s", "007"] {
          // The duration is valid: the command fails only because there is no agent.
          let outcome = try await node.run("add-node", "--token-ttl", text)
          #expect(outcome.code == 1, "\(text): \(outcome)")
        }
      }
    }

    @Test(
      "Without an agent, commands exit with 1; only status prints the reason to standard output")
    func notRunning() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("nobody")
        // It asks to check the path, because an agent at a wrong one would form a new cluster.
        let message =
          "muster is not running: there is no directory \(node.data). See whether --data-dir "
          + "(MUSTER_DATA_DIR) is right\nTo begin a new cluster: muster init --data-dir "
          + "\(node.data)\nTo join a cluster with muster join, first start the agent: "
          + "muster agent --data-dir \(node.data)\n"
        for format in ["pretty", "short"] {
          let status = try await node.run("status", "--format", format)
          #expect(status.code == 1)
          #expect(status.out == message)
          #expect(status.err.isEmpty)
        }
        let json = try await node.run("status", "-o", "json")
        #expect(json.code == 1)
        let object = try JSONSerialization.jsonObject(with: Data(json.out.utf8)) as? [String: Any]
        #expect(object?["running"] as? Bool == false)
        let check = "00112233445566778899aabbccddeeff"
        for arguments in [
          ["nodes"], ["add-node"], ["leave"], ["events"], ["config"], ["token", "list"],
          ["remove-node", "n1"], ["join", "127.0.0.1:25000/\(check)/\(check)"],
        ] {
          let outcome = try await MusterProcess(
            arguments + ["--data-dir", node.data], in: sandbox.directory
          ).result()
          #expect(outcome.code == 1, "\(arguments): \(outcome)")
          #expect(outcome.out.isEmpty)
          #expect(outcome.err == message)
        }
      }
    }

    @Test("On a stopped node commands say how to start the agent, and how to read the log")
    func stopped() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        #expect(try await node.stop() == 0)
        for command in [["nodes"], ["token", "list"], ["status"]] {
          let outcome = try await node.run(command)
          #expect(
            outcome.code == 1
              && (outcome.err + outcome.out).contains(
                "muster is not running. Start it with: muster agent --data-dir \(node.data)\n"
                  + "To see what its log holds: muster status --at HEAD --data-dir \(node.data)\n"),
            "\(command): \(outcome)")
        }
        let directory = sandbox.directory.path
        let other = try await MusterProcess(
          ["nodes", "--data-dir", directory], in: sandbox.directory
        )
        .result()
        #expect(other.err.contains("\(directory) is no node's data directory"), "\(other)")
      }
    }

    @Test("For an unknown command the most similar one is suggested")
    func nearestCommand() async throws {
      try await withSandbox { sandbox in
        for (arguments, message) in [
          (["statsu"], "there is no command statsu; did you mean status?"),
          (["log"], "there is no command log: muster events shows"),
          (["events", "-15mi.."], "\"-15mi\""),
        ] {
          let outcome = try await MusterProcess(arguments, in: sandbox.directory).result()
          #expect(outcome.code == 2 && outcome.err.contains(message), "\(arguments): \(outcome)")
          #expect(!outcome.err.contains("now-15mi"), "\(outcome)")
        }
      }
    }

    @Test(
      "Options before the command, capitals and a repeated program name are accepted",
      arguments: [
        ["--data-dir", "%", "status"], ["--data-dir=%", "-o", "pretty", "status"],
        ["Status", "--data-dir", "%"],
        ["muster", "--data-dir", "%", "STATUS"],
      ])
    func lenientSyntax(_ arguments: [String]) async throws {
      try await withSandbox { sandbox in
        let path = sandbox.directory.path
        let outcome = try await MusterProcess(
          arguments.map { $0.replacingOccurrences(of: "%", with: path) }, in: sandbox.directory
        ).result()
        #expect(outcome.code == 1 && outcome.out.contains("\(path) is no node's"), "\(outcome)")
      }
    }

    @Test(
      "Other common names of commands work, too",
      arguments: [
        (["add", "node", "--uses", "x"], "add-node"), (["remove", "node"], "remove-node"),
        (["node", "--bogus"], "nodes"), (["--data-dir", "x", "Token", "revoke"], "token revoke"),
        (["promote", "n1", "--bogus"], "role"), (["demote", "n1", "--bogus"], "role"),
      ])
    func names(_ arguments: [String], _ command: String) async throws {
      try await withSandbox { sandbox in
        let outcome = try await MusterProcess(arguments, in: sandbox.directory).result()
        #expect(
          outcome.code == 2 && outcome.err.contains("Usage: muster \(command) "), "\(outcome)")
      }
    }

    @Test("If standard output cannot be written, the command fails with the reason")
    func fullDisk() async throws {
      try await withSandbox { sandbox in
        for argument in ["version", "--help"] {
          let outcome = try await MusterProcess(
            [argument], in: sandbox.directory,
            launcher: ["/bin/sh", "-c", "\"$0\" \"$@\" >/dev/full"]
          ).result()
          #expect(
            outcome.code == 1
              && outcome.err == "error: cannot write to standard output: No space left on device\n",
            "\(argument): \(outcome)")
        }
      }
    }

    @Test("Waiting for an agent that does not start times out with exit code 7")
    func waitsInVain() async throws {
      try await withSandbox { sandbox in
        let outcome = try await sandbox.addNode("nobody").run("status", "--wait-ready", "-t", "1")
        #expect(outcome.code == 7, "\(outcome)")
        #expect(outcome.err.contains("not running"))
      }
    }

    @Test(
      "A connection string whose CHECK is missing or too short is refused",
      arguments: ["", "/", "/0123456789ab", "/0123456789abcdef0123456789abcde"])
    func shortCheck(_ check: String) async throws {
      try await withSandbox { sandbox in
        let string = "127.0.0.1:25000/00112233445566778899aabbccddeeff\(check)"
        let outcome = try await sandbox.addNode("nobody").run("join", string)
        #expect(outcome.code == 4, "\(outcome)")
        #expect(outcome.err.contains("CHECK"))
      }
    }

    @Test(
      "A connection string with an invalid address is refused with the reason",
      arguments: [
        ("127.0.0.1:0", "port 0 is not in the range 1-65535"),
        ("127.0.0.1:65536", "port 65536 is not in the range 1-65535"),
        ("127.0.0.1:http", "port \"http\" is not a number"),
        ("127.0.0.1", "has no port (HOST:PORT is expected)"),
        ("::1:25000", "write an IPv6 address with a port as [ADDRESS]:PORT"),
        ("[fe80::1%eth0]:25000", "zone"), ("1.2.3:25000", "IPv4"), ("a_b:25000", "\"_\""),
      ])
    func wrongAddress(_ address: String, _ reason: String) async throws {
      try await withSandbox { sandbox in
        let secret = "00112233445566778899aabbccddeeff"
        let outcome = try await sandbox.addNode("nobody").run(
          "join", "\(address)/\(secret)/\(secret)")
        #expect(outcome.code == 2 && outcome.err.contains(reason), "\(outcome)")
      }
    }

    @Test("If its output pipe is closed, the program ends without a message")
    func brokenPipe() async throws {
      let pipe = Pipe()
      let process = Process()
      process.executableURL = Program.executable
      process.arguments = ["help"]
      process.standardOutput = pipe
      let errors = Pipe()
      process.standardError = errors
      try pipe.fileHandleForReading.close()
      try process.run()
      try await eventually("the program ends") { !process.isRunning }
      #expect(process.terminationStatus != 0)
      try errors.fileHandleForWriting.close()
      #expect(try errors.fileHandleForReading.readToEnd() ?? Data() == Data())
    }

    @Test("version prints the versions of the program, the event schema and the protocol")
    func version() async throws {
      try await withSandbox { sandbox in
        let outcome = try await MusterProcess(["version", "-o", "json"], in: sandbox.directory)
          .result()
        let object =
          try JSONSerialization.jsonObject(with: Data(outcome.out.utf8)) as? [String: Any]
        // Only a program from a package names its commit.
        #expect(
          Set(object?.keys ?? [:].keys).subtracting(["commit"])
            == ["version", "eventSchema", "newestEventSchema", "protocol", "schemaVersion"])
      }
    }
  }
}
