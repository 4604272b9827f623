// Hooks: which ones run, when, and with which input.

import Foundation
import Testing

extension Node {
  var hooksDirectory: String { data + "/hooks.d" }

  /// Installs a hook: a shell script that records its input and environment, and then runs `body`.
  func addHook(_ name: String, _ body: String = "", mode: Int = 0o700) throws {
    let files = FileManager.default
    try files.createDirectory(
      atPath: data, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
    let target = URL(filePath: hooksDirectory + "/" + name)
    try files.createDirectory(
      atPath: target.deletingLastPathComponent().path, withIntermediateDirectories: true,
      attributes: [.posixPermissions: 0o700]
    )
    let text = """
      #!/bin/bash
      input=$(cat)
      echo "begin \(name) $MUSTER_HOOK $MUSTER_ABOUT" >> "$MUSTER_DATA_DIR/../\(self.name).ran"
      echo "$input" >> "$MUSTER_DATA_DIR/../\(self.name).input"
      env > "$MUSTER_DATA_DIR/../\(self.name).env"
      \(body)
      echo "end \(name) $MUSTER_HOOK $MUSTER_ABOUT" >> "$MUSTER_DATA_DIR/../\(self.name).ran"

      """
    // Renamed into place, because the agent may read it at any moment.
    let path = directory.appendingPathComponent("\(self.name)-\(target.lastPathComponent).new").path
    try text.write(toFile: path, atomically: true, encoding: .utf8)
    try files.setAttributes([.posixPermissions: mode], ofItemAtPath: path)
    _ = rename(path, target.path)
  }

  /// The content of hooks.json.
  var hookLedger: String {
    (try? String(contentsOfFile: data + "/hooks.json", encoding: .utf8)) ?? ""
  }
  /// The index of the last event whose hooks have run.
  var lastHandledIndex: UInt64 {
    hookLedger.firstMatch(of: /"handled":(\d+)/).flatMap { UInt64($0.1) } ?? 0
  }

  private func lines(_ suffix: String) -> [String] {
    let path = directory.appendingPathComponent("\(name).\(suffix)").path
    return ((try? String(contentsOfFile: path, encoding: .utf8)) ?? "").split(separator: "\n")
      .map(String.init)
  }

  /// Waits until the running agent has noticed the hooks.
  func waitForHooks() async throws {
    try await eventually("\(name) has written hooks.json") {
      FileManager.default.fileExists(atPath: data + "/hooks.json")
    }
  }

  /// The lines that hooks wrote when they began and ended, like `end 10-a joined n2`.
  var hookTrace: [String] { lines("ran") }
  var finishedHooks: [String] {
    hookTrace.filter { $0.hasPrefix("end ") }.map { String($0.dropFirst(4)) }
  }
  /// The inputs that hooks received.
  var hookInputs: [HookInput] {
    lines("input").compactMap { try? JSONDecoder().decode(HookInput.self, from: Data($0.utf8)) }
  }
  var lastHookEnvironment: [String] { lines("env") }
}

/// The part of a hook's input that tests read.
struct HookInput: Decodable {
  struct Subject: Decodable {
    var name: String
  }
  struct View: Decodable {
    struct Availability: Decodable {
      var canLose: Int
    }
    var highAvailability: Availability?
    var endpoints: [String]
  }
  struct InputEvent: Decodable {
    var type: String
    var index: UInt64?
  }
  var schemaVersion: Int
  var hook: String
  var observed: Bool
  var about: [Subject]
  var aboutSelf: Bool
  var index: UInt64?
  var event: InputEvent?
  var before: View?
  var after: View?
}

extension Program {
  @Suite("Hooks")
  struct HookTests {
    @Test("The hook formed runs in a new cluster, and joined on every node; join waits for its own")
    func formedAndJoined() async throws {
      try await withSandbox { sandbox in
        let cluster = sandbox.addNode("n1")
        try cluster.addHook("10-a")
        try cluster.addHook("20-b")
        try await cluster.start()
        try await eventually("both formed hooks have run, in order") {
          cluster.finishedHooks.starts(with: ["10-a formed n1", "20-b formed n1"])
        }
        let node = sandbox.addNode("n2")
        try node.addHook("10-a")
        try await node.start()
        let outcome = try await node.run("join", try await cluster.invitation())
        #expect(outcome.code == 0, "\(outcome)")
        #expect(outcome.err.contains("hook joined 10-a: running"), "\(outcome)")
        #expect(outcome.err.contains("hook joined 10-a: done in "), "\(outcome)")
        // The hook has ended before the command.
        #expect(node.finishedHooks.contains("10-a joined n2"))
        try await eventually("n1 has run joined, too") {
          cluster.finishedHooks.contains("20-b joined n2")
        }
        let given = try #require(node.hookInputs.last { $0.hook == "joined" })
        #expect(given.schemaVersion == 1 && given.aboutSelf && !given.observed)
        #expect(given.event?.type == "node.joined" && given.event?.index == given.index)
        #expect(given.before?.endpoints == ["\(cluster.address):16443"])
        #expect(given.after?.highAvailability?.canLose == 0)
        let seen = try #require(cluster.hookInputs.last { $0.hook == "joined" })
        #expect(!seen.aboutSelf && seen.about.map(\.name) == ["n2"])
        // n2 runs no hooks for events from before its join.
        #expect(!node.hookInputs.contains { $0.hook == "joined" && !$0.aboutSelf })
      }
    }

    @Test("The hook left runs on the node that leaves, before formed, and on the other nodes")
    func left() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        for node in nodes {
          try node.addHook("10-a")
          try await node.waitForHooks()
        }
        let outcome = try await nodes[2].run("leave")
        #expect(outcome.code == 0, "\(outcome)")
        #expect(outcome.err.contains("hook left 10-a: done in "), "\(outcome)")
        #expect(nodes[2].finishedHooks.contains("10-a left n3"))
        let given = try #require(nodes[2].hookInputs.last { $0.hook == "left" })
        #expect(given.aboutSelf && given.event?.type == "node.left" && given.index != nil)
        #expect(given.before?.endpoints.count == 3)
        try await eventually("n3 has run formed for its new cluster") {
          nodes[2].finishedHooks.contains("10-a formed n3")
        }
        let own = nodes[2].finishedHooks.filter { $0.hasSuffix(" n3") && !$0.contains("role") }
        #expect(own == ["10-a left n3", "10-a formed n3"])
        for node in nodes.dropLast() {
          try await eventually("\(node.name) has run left, role-changed and endpoints-changed") {
            node.finishedHooks.contains("10-a left n3")
              && node.finishedHooks.contains("10-a endpoints-changed ")
              && node.finishedHooks.contains { $0.hasPrefix("10-a role-changed ") }
          }
        }
      }
    }

    @Test("A worker runs the hooks joined, endpoints-changed and left, although it has no log")
    func worker() async throws {
      try await withSandbox { sandbox in
        let cluster = try await sandbox.startNode("n1")
        let worker = sandbox.addNode("w1")
        try worker.addHook("10-a")
        try await worker.start()
        try await cluster.admit(worker, worker: true)
        #expect(worker.finishedHooks.contains("10-a joined w1"))
        #expect(worker.lastHookEnvironment.contains("MUSTER_ROLE=worker"))
        try await cluster.admit(try await sandbox.startNode("n2"))
        try await eventually("the worker knows the second API server") {
          worker.hookInputs.contains {
            $0.hook == "endpoints-changed" && $0.before?.endpoints.count == 1
              && $0.after?.endpoints.count == 2
          }
        }
        try await worker.succeed("leave")
        #expect(worker.finishedHooks.contains("10-a left w1"))
      }
    }

    @Test("A hook inherits the agent's settings and its limit of open files")
    func inherited() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        node.environment["MUSTER_HOOK_SETTINGS"] = "/etc/muster/hooks"
        node.launcher = ["/bin/sh", "-c", "ulimit -Sn 512; exec \"$0\" \"$@\""]
        try node.addHook("10-a", "echo files=$(ulimit -n) >> \"$MUSTER_DATA_DIR/../n1.env\"")
        try await node.start()
        try await eventually("the hook has run") { node.finishedHooks.contains("10-a formed n1") }
        #expect(node.lastHookEnvironment.contains("MUSTER_HOOK_SETTINGS=/etc/muster/hooks"))
        #expect(node.lastHookEnvironment.contains("files=512"), "\(node.lastHookEnvironment)")
      }
    }

    @Test("A removed node runs the hook removed once it knows of its removal")
    func removed() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        try nodes[1].addHook("10-a")
        try await nodes[1].waitForHooks()
        try await nodes[0].succeed("remove-node", "n2", "--force", "--reason", "test")
        try await eventually("n2 has run removed") {
          nodes[1].finishedHooks.contains("10-a removed n2")
        }
      }
    }

    @Test(
      "The hook quorum-lost runs when there is no leader, and quorum-back when there is one again")
    func quorum() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        try nodes[0].addHook("10-a")
        try await nodes[0].waitForHooks()
        nodes[1].kill()
        nodes[2].kill()
        try await eventually("n1 has run quorum-lost") {
          nodes[0].finishedHooks.contains("10-a quorum-lost ")
        }
        try await nodes[1].start()
        try await eventually("n1 has run quorum-back") {
          nodes[0].finishedHooks.contains("10-a quorum-back ")
        }
        let given = try #require(nodes[0].hookInputs.last { $0.hook == "quorum-lost" })
        #expect(given.observed && given.event == nil)
      }
    }
  }
}
