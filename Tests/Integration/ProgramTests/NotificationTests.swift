// The way from a fault to its message, in clusters without Kubernetes.

import Foundation
import Testing

extension Program {
  @Suite("Notifications")
  struct NotificationTests {
    @Test("A dead leader is one row and one message, and its return is another message")
    func deadLeader() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let receiver = try await Receiver(in: sandbox)
        try await nodes[1].succeed("set", "notify.to=\(receiver.url)")
        let leader = try await nodes[1].status().leader
        let victim = try #require(nodes.first { $0.name == leader })
        let witness = try #require(nodes.first { $0 !== victim })

        victim.kill()
        try await eventually("a message", within: .seconds(120)) { receiver.messages.count > 1 }
        let alarm = receiver.messages[1]
        let id = try #require(alarm.id)
        #expect(alarm.title.contains(victim.name), "\(alarm)")
        #expect(alarm.message.contains("muster incidents \(id)"), "\(alarm)")
        let rows = try await witness.succeed("incidents").split(separator: "\n").dropFirst()
        #expect(rows.count { $0.hasPrefix("\(id) ") && $0.contains(victim.name) } == 1, "\(rows)")

        try await victim.start()
        try await eventually("the end", within: .seconds(120)) { receiver.messages.count > 2 }
        #expect(receiver.messages.map(\.state) == ["test", "open", "ended"])
        #expect(receiver.messages[2].id == id)
      }
    }

    @Test("A URL is tested when it is set, and shows nowhere")
    func setting() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let receiver = try await Receiver(in: sandbox)
        try receiver.answer(403)
        let refusal = try await node.run("set", "notify.to=\(receiver.url)")
        #expect(refusal.code != 0 && refusal.err.contains("answer 403 for /***"), "\(refusal)")
        #expect(try await node.run("get", "notify.to").code == 1)
        let typo = try await node.run("set", "notify.to=ntfy.test/\(Receiver.secret)")
        #expect(typo.code != 0 && typo.err.contains("takes a URL"), "\(typo)")

        try receiver.answer(200)
        let file = sandbox.directory.appendingPathComponent("url").path
        try (receiver.url + "\n").write(toFile: file, atomically: true, encoding: .utf8)
        try await node.succeed("set", "notify.to=\(file)", "--dry-run")
        #expect(receiver.messages.isEmpty)
        try await node.succeed("set", "notify.to=\(file)", "notify.ping=\(receiver.url)")
        #expect(receiver.messages.map(\.state) == ["test"])
        try await eventually("a ping after the test", within: .seconds(70)) {
          receiver.lines("GET", 200).count > 1
        }

        // A later server gets the files, or it could not back the cluster up.
        let second = try await sandbox.startNode("n2")
        try await node.admit(second)
        try await eventually("n2 has both files") {
          let path = second.data + "/kubernetes/files"
          return (try? FileManager.default.contentsOfDirectory(atPath: path))?.count == 2
        }

        var shown = [refusal.err, typo.err, node.log, second.log]
        for words in [["get"], ["get", "notify.to", "--content"], ["events", "-o", "json"]] {
          shown.append("\(try await node.run(words))")
        }
        let bundle = sandbox.directory.appendingPathComponent("bundle.tar").path
        try await node.succeed("bundle", bundle)
        shown.append(String(decoding: try Data(contentsOf: URL(filePath: bundle)), as: UTF8.self))
        for text in shown { #expect(!text.isEmpty && !text.contains(Receiver.secret)) }

        try await node.succeed("unset", "notify.to", "notify.ping")
        #expect(try await node.run("get", "notify.to").code == 1)
      }
    }
  }
}

extension ProgramInTrouble {
  @Suite("Notifications in trouble")
  struct NotificationFaultTests {
    @Test("The last server reports the lost quorum, and the outage's message outlasts a leader")
    func lostQuorum() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let receiver = try await Receiver(in: sandbox)
        try await nodes[0].succeed("set", "notify.to=\(receiver.url)")
        for node in nodes {
          try node.addHook("10-old")
          try node.addHook("incident.d/10-new")
          try await node.waitForHooks()
        }
        nodes[0].kill()
        nodes[2].kill()
        try await eventually("the news", within: .seconds(120)) {
          receiver.messages.count > 1
            && nodes[1].finishedHooks.contains { $0.contains("10-new incident") }
        }
        #expect(receiver.messages[1].sender == "n2")
        #expect(receiver.messages[1].message.contains("no answer from n1 and n3"))
        #expect(nodes[1].lastHookEnvironment.contains("MUSTER_STATE=no-quorum"))

        try receiver.answer(429)
        for node in [nodes[0], nodes[2]] { try node.launch() }
        try await eventually("status shows the failure", within: .seconds(240)) {
          try await nodes[1].run("status").out.contains("cannot send messages to notify.to")
        }
        let name = try await nodes[1].status().leader
        let leader = try #require(nodes.first { $0.name == name })
        #expect(try await leader.stop() == 0)
        try await leader.start()
        try receiver.answer(200)
        try await eventually("the outage's message", within: .seconds(120)) {
          receiver.messages.count > 2
        }
        #expect(receiver.messages.prefix(3).map(\.state) == ["test", "no-quorum", "ended"])
        let id = try #require(receiver.messages[2].id)
        #expect(try await nodes[1].succeed("incidents", "\(id)").contains("no writes"))
        #expect(!nodes.flatMap(\.hookTrace).contains { $0.contains("10-old incident") })
        #expect(receiver.lines("POST", 429).allSatisfy { $0.contains("\"id\":\(id),") })
      }
    }
  }
}
