// The history commands as an operator uses them: beside running agents, on a stopped node's data,
// and on a file.

import Foundation
import Testing

extension Program {
  @Suite("History commands")
  struct HistoryToolTests {
    @Test("The answers are the same from a running agent, a stopped node and an exported file")
    func threeSources() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let file = sandbox.directory.appendingPathComponent("story.muster").path
        try await nodes[0].succeed("export", file)
        let head = try await nodes[0].status().index
        let questions = [
          ["status", "--at", "\(head)"], ["nodes", "--at", "\(head)", "-o", "wide"],
          ["token", "list", "--at", "5"], ["provider", "--at", "\(head)"], ["events", "..\(head)"],
          ["show", "5"], ["diff", "3", "\(head)"], ["blame", "--at", "\(head)"],
          ["why", "ha", "--at", "\(head)"], ["why", "n2", "--at", "\(head)"],
          ["bisect", "--expect", "ha.voters=3", "..\(head)"],
          ["what-if", "fail", "n1", "--at", "\(head)"], ["events", "--graph", "..\(head)"],
        ]
        func ask(_ question: [String], _ more: [String]) async throws -> CommandResult {
          try await MusterProcess(question + more, in: sandbox.directory).result()
        }
        var alive: [String] = []
        for question in questions {
          let outcome = try await ask(question, ["--data-dir", nodes[0].data])
          #expect(outcome.code == 0, "\(question): \(outcome)")
          alive.append(outcome.out)
        }
        #expect(alive[0].hasPrefix("as of index \(head) ("))
        #expect(alive[0].contains("\nhigh-availability: yes\n"))
        #expect(!alive[0].contains("is running"))
        let verified = try await nodes[0].succeed("verify", "--cluster")
        #expect(verified.contains("3 of 3 replicas have one history"))
        #expect(verified.contains("their states     the same: n1 n2 n3"))
        #expect(try await nodes[0].succeed("replay").contains("identical with the agent's state"))
        nodes[0].kill()
        for (question, before) in zip(questions, alive) {
          #expect(try await ask(question, ["--data-dir", nodes[0].data]).out == before)
          let exported = try await ask(question, ["--file", file]).out
          #expect(exported == before.replacingOccurrences(of: nodes[0].data, with: file))
        }
        let replica = try await nodes[1].run("diff", nodes[0].data, nodes[2].data)
        #expect(replica.out.contains("one history, equal by hash"), "\(replica)")
        let lost = try await nodes[1].run("what-if", "fail", "n2,n3")
        #expect(lost.code == 3, "\(lost)")
      }
    }

    @Test("export, bundle and timeline refuse an existing file, and leave it unchanged")
    func existingTarget() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let path = sandbox.directory.appendingPathComponent("there").path
        for command in ["export", "bundle", "timeline"] {
          try Data("precious".utf8).write(to: URL(fileURLWithPath: path))
          let outcome = try await node.run(command, path)
          #expect(outcome.code == 1, "\(outcome)")
          #expect(outcome.err.contains("exists already; choose another name"), "\(outcome)")
          #expect(try String(contentsOfFile: path, encoding: .utf8) == "precious", "\(command)")
          try FileManager.default.removeItem(atPath: path)
        }
      }
    }

    @Test("events --follow misses and repeats no event while the agent is killed and restarted")
    func follow() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let follower = try node.startCommand("events", "--follow", "-o", "json")
        defer { kill(follower.id, SIGKILL) }
        for _ in 0..<3 {
          try await node.succeed("add-node")
          node.kill()
          try await node.start()
          try await node.succeed("add-node")
        }
        let all = try await node.succeed("events", "-o", "json")
        try await eventually("the follower has printed all events") { follower.out == all }
      }
    }

    @Test("events --follow goes on through a recovery, on the new voter and on its follower")
    func followRecovery() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(4)
        let followers = try nodes[2...].map { try $0.startCommand("events", "-f", "-o", "json") }
        defer { for follower in followers { kill(follower.id, SIGKILL) } }
        try await eventually("both follow") { followers.allSatisfy { !$0.out.isEmpty } }
        for node in nodes[..<2] { node.kill() }
        try await eventually("n3 recovers") { try await nodes[2].run("recover", "--yes").code == 0 }
        try await nodes[2].succeed("add-node")
        try await eventually("both have printed all events") {
          let all = try await nodes[2].succeed("events", "-o", "json")
          return all.contains("cluster.recovered") && followers.allSatisfy { $0.out == all }
        }
      }
    }

    @Test("Commands that write a file neither overwrite nor remove an existing one")
    func existing() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        for (n, command) in ["export", "timeline", "bundle"].enumerated() {
          let file = sandbox.directory.appendingPathComponent("kept-\(n)")
          try Data("mine".utf8).write(to: file)
          let outcome = try await node.run(command, file.path)
          #expect(outcome.code == 1 && outcome.err.contains("exists already"), "\(outcome)")
          #expect(try Data(contentsOf: file) == Data("mine".utf8), "\(command)")
        }
      }
    }

    @Test("For a partial export, an archive and its folder, commands say what to read instead")
    func partsAndArchives() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let path = { sandbox.directory.appendingPathComponent($0).path }
        let part = try await node.run("export", "--range", "2..3", path("part"))
        #expect(part.err.contains("the state before index 2 is not in it"), "\(part)")
        let events = try await node.run("events", "--file", path("part"))
        #expect(events.code == 0 && events.err.contains("an export without --range"), "\(events)")
        for arguments in [
          ["status"], ["nodes"], ["blame"], ["why", "ha"], ["timeline", path("page")],
        ] {
          let found = try await node.run(arguments + ["--file", path("part")])
          #expect(
            found.code == 65 && found.err.contains("without --range"), "\(arguments): \(found)")
        }
        let bundle = try await node.run("bundle", "--file", path("part"), path("b.tar"))
        #expect(bundle.code == 0 && !bundle.err.contains("DAMAGED"), "\(bundle)")
        let archive = try await node.run("events", "--file", path("b.tar"))
        #expect(archive.code == 65, "\(archive)")
        #expect(archive.err.contains("tar xf \(path("b.tar"))"), "\(archive)")
        let tar = try await Tool(
          "tar", ["-xf", path("b.tar"), "-C", sandbox.directory.path], sandbox.directory
        ).result()
        #expect(tar.code == 0, "\(tar)")
        let history = path("muster-support/history.muster")
        for directory in [path("muster-support"), sandbox.directory.path] {
          let found = try await node.run("events", "--file", directory)
          #expect(found.code == 1 && found.err.contains("--file \(history)"), "\(found)")
        }
        #expect(try await node.run("events", "--file", history).code == 0)
        // An existing target is reported before the log is read.
        let again = try await node.run("bundle", path("b.tar"))
        #expect(again.code == 1 && !again.err.contains("support archive"), "\(again)")
      }
    }

    @Test("bisect --run passes the facts and the index of each moment to the user's program")
    func judged() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let script = sandbox.directory.appendingPathComponent("judge")
        let text = "#!/bin/sh\ngrep -q cluster.formed || exit 2\n[ $MUSTER_INDEX -lt 3 ]\n"
        try text.write(to: script, atomically: true, encoding: .utf8)
        try FileManager.default.setAttributes(
          [.posixPermissions: 0o755], ofItemAtPath: script.path)
        let found = try await node.succeed("bisect", "--run", script.path)
        #expect(found.contains("ceases to hold at index 3"), "\(found)")
      }
    }

    @Test("Times, names and invitations are understood in many forms, or the error has a hint")
    func lenientArguments() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        let head = try await nodes[0].status().index
        let clock = { (text: String) in String(text.suffix(9).prefix(5)) }
        let first = try #require(try await nodes[0].events().first?.time)
        func ask(_ arguments: [String], _ zone: String = "UTC") async throws -> CommandResult {
          try await MusterProcess(
            arguments + ["--data-dir", nodes[0].data], in: sandbox.directory,
            environment: ["TZ": zone]
          ).result()
        }
        let now = clock(String(first.prefix(19)) + "Z")
        let taken = try await ask(["events", "--since", now])
        #expect(taken.code == 0 && taken.err.contains("the time is taken as 20"), "\(taken)")
        let local = try await ask(["events", "--since", "2020-01-01 03:12:07"], "UTC-2")
        #expect(local.code == 0 && local.err.contains("as 2020-01-01T01:12:07Z"), "\(local)")
        let two = try await ask(["events", "--type", "cluster", "--type", "node.joined"]).out
        #expect(two.contains("cluster.formed") && two.contains("node.joined"), "\(two)")
        #expect(!two.contains("leader.elected"), "\(two)")
        for arguments in [["events", "-1h.."], ["events", "-1h..-0s"], ["events", "\(now)Z.."]] {
          let found = try await ask(arguments)
          #expect(found.code == 0 && found.out.contains("cluster.formed"), "\(arguments): \(found)")
        }
        for (arguments, code, message) in [
          (["events", "2..1"], 2, "did you mean 1..2?"), (["events", "-1s..-1h"], 2, "-1h..-1s"),
          (["events", "--node", "nope"], 6, "there are: n1 n2"),
          (["events", "--follow", "--until", now], 2, "--follow goes on until it is stopped"),
          (["show", "18446744073709551616"], 2, "holds the indexes 1 to"),
          (["bisect", "--expect", "ha.canLoose>=1"], 2, "ha.canLose"),
        ] as [([String], Int32, String)] {
          let refused = try await ask(arguments)
          #expect(refused.code == code && refused.err.contains(message), "\(arguments): \(refused)")
        }
        let nobody = try await ask(["events", "--actor", "nobody"])
        #expect(nobody.code == 0 && nobody.err.contains("nobody called \"nobody\""), "\(nobody)")
        let past = try await ask(["status", "--at", "\(head)"])
        #expect(past.out.components(separatedBy: "as of index").count == 2, "\(past)")
        let token = try await nodes[0].succeed("token", "list").split(separator: "\n")[1]
        let id = String(token.prefix { $0 != " " })
        let why = try await ask(["why", id])
        #expect(why.out.contains("n2 joined with join token \(id)"), "\(why)")
        let acted = try await ask(["events", "--actor", id])
        #expect(acted.code == 0 && acted.out.contains("node.joined"), "\(acted)")
        #expect(nobody.err.contains("\"token \(id)\""), "\(nobody)")
      }
    }

    @Test("No output and no written file contains a secret or a private key")
    func secrets() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let token = try await node.succeed("add-node", "--format", "token").prefix(32)
        let worker = try await node.invitation("--worker").split(separator: "/")[1]
        let key = try String(contentsOfFile: node.data + "/identity/node.key", encoding: .utf8)
        let body = key.split(separator: "\n").dropFirst().first.map(String.init) ?? key
        let paths = ["b.tar", "r.tar", "e.muster", "t.html"].map {
          sandbox.directory.appendingPathComponent($0).path
        }
        var outputs: [String] = []
        for command in [
          ["bundle", paths[0]], ["bundle", "--redact", paths[1]], ["export", paths[2]],
          ["timeline", paths[3]], ["events", "-o", "json"], ["show", "4", "-o", "json"],
          ["blame", "-o", "yaml"], ["diff", "1", "HEAD"], ["verify", "-o", "json"],
          ["replay", "-o", "json"], ["token", "list", "--at", "HEAD", "-o", "json"],
          ["status", "-o", "json"], ["nodes", "-o", "wide"], ["token", "list"], ["events"],
          ["events", "--graph"], ["show", "4"], ["why", "ha"], ["why", "n1", "-o", "yaml"],
          ["blame"], ["what-if", "join", "2", "voters", "-o", "json"],
          ["provider", "--at", "HEAD"],
          ["version"],
        ] {
          let outcome = try await MusterProcess(
            command + ["--data-dir", node.data], in: sandbox.directory
          ).result()
          #expect(outcome.code == 0, "\(command): \(outcome)")
          outputs.append(outcome.out + outcome.err)
        }
        for path in paths {
          outputs.append(
            String(decoding: try Data(contentsOf: URL(fileURLWithPath: path)), as: UTF8.self))
        }
        outputs.append(node.log)
        let redacted = outputs[outputs.count - 4]
        for output in outputs {
          for secret in [String(token), String(worker), body, "PRIVATE KEY"] {
            #expect(!output.contains(secret))
          }
        }
        #expect(!redacted.contains(node.address))
      }
    }
  }
}
