// Runs the real etcdctl against the datastore.

import Datastore
import DatastoreServer
import EtcdTestClient
import Foundation
import Testing

/// etcdctl with the sockets of some nodes.
private struct Etcdctl {
  /// The etcdctl in the variable ETCDCTL, in the PATH, or fetched by tools/test; nil without one.
  static let program: String? = {
    let root = URL(filePath: #filePath).appending(path: "../../../..").standardizedFileURL
    let environment = ProcessInfo.processInfo.environment
    let paths = (environment["PATH"] ?? "").split(separator: ":")
    let places =
      [environment["ETCDCTL"]].compactMap { $0 } + paths.map { "\($0)/etcdctl" }
      + [root.appending(path: ".build/tools/etcdctl").path]
    return places.first { FileManager.default.isExecutableFile(atPath: $0) }
  }()

  let program: String
  let options: [String]
  let directory: URL

  init(_ nodes: [Node]) throws {
    program = try #require(Self.program)
    let sockets = nodes.map { "unix://\($0.data)/datastore.sock" }
    options = ["--endpoints", sockets.joined(separator: ",")]
    directory = nodes[0].directory
  }

  func start(_ words: String...) throws -> Tool { try Tool(program, options + words, directory) }

  func run(_ words: [String]) async throws -> Program.CommandResult {
    try await Tool(program, options + words, directory).result()
  }

  /// Runs a command that must succeed, and returns the lines that it printed.
  func callAsFunction(_ words: String...) async throws -> [String] {
    let outcome = try await run(words)
    try #require(outcome.code == 0, "etcdctl \(words): \(outcome)")
    return outcome.out.split(separator: "\n").map(String.init)
  }

  /// Runs a transaction: its conditions, then its requests if they hold, then the others.
  func transaction(_ parts: String...) async throws -> [String] {
    let input = parts.joined(separator: "\n\n") + "\n\n"
    let script = #"input="$1"; shift; printf %s "$input" | "$0" "$@" txn"#
    let outcome = try await Tool("sh", ["-c", script, program, input] + options, directory)
      .result()
    try #require(outcome.code == 0, "etcdctl txn: \(outcome)")
    return outcome.out.split(separator: "\n").map(String.init)
  }
}

extension Node {
  /// Returns the sum of the values on the datastore's page of metrics whose lines begin so.
  fileprivate func etcdMetric(_ start: String) async throws -> Double {
    let words = ["--silent", "--unix-socket", data + "/datastore.sock", "http://localhost/metrics"]
    let lines = try await Tool("curl", words, directory).result().lines.filter {
      $0.hasPrefix(start)
    }
    return lines.compactMap { $0.split(separator: " ").last.flatMap { Double($0) } }.reduce(0, +)
  }
}

extension Program {
  @Suite("etcdctl", .enabled(if: Etcdctl.program != nil, "no etcdctl here: tools/test fetches one"))
  struct EtcdctlTests {
    @Test("Keys, transactions, watches and compactions")
    func keys() async throws {
      try await withSandbox { sandbox in
        let etcdctl = try Etcdctl([try await sandbox.startNode("n1")])
        for (key, value) in [("a", "1"), ("a", "2"), ("ab", "3")] {
          #expect(try await etcdctl("put", key, value) == ["OK"])
        }
        #expect(try await etcdctl("get", "a") == ["a", "2"])
        #expect(try await etcdctl("get", "--prefix", "a") == ["a", "2", "ab", "3"])
        #expect(try await etcdctl("get", "--rev", "2", "a") == ["a", "1"])
        let isChanged = #"mod("a") > "2""#
        #expect(
          try await etcdctl.transaction(isChanged, "put ab 4", "get a") == ["SUCCESS", "OK"])
        let isNew = #"create("a") = "0""#
        #expect(
          try await etcdctl.transaction(isNew, "put a 4", "get a") == ["FAILURE", "a", "2"])
        #expect(try await etcdctl("del", "a") == ["1"])

        let watch = try etcdctl.start("watch", "--prefix", "--rev", "3", "a")
        let changes = "PUT a 2 PUT ab 3 PUT ab 4 DELETE a"
        try await eventually("the watch gets \(changes)") {
          watch.lines.joined(separator: " ") == changes
        }
        #expect(try await etcdctl("put", "a", "5") == ["OK"])
        try await eventually("the watch goes on") {
          watch.lines.joined(separator: " ") == changes + " PUT a 5"
        }

        #expect(try await etcdctl("compaction", "6") == ["compacted revision 6"])
        let old = try await etcdctl.run(["get", "--rev", "2", "a"])
        #expect(old.code == 1 && old.err.contains("required revision has been compacted"))
        #expect(try await etcdctl("get", "a") == ["a", "5"])
      }
    }

    @Test("Leases")
    func leases() async throws {
      try await withSandbox { sandbox in
        let etcdctl = try Etcdctl([try await sandbox.startNode("n1")])
        let granted = try await etcdctl("lease", "grant", "600")[0]
        let id = String(try #require(granted.split(separator: " ").dropFirst().first))
        #expect(granted == "lease \(id) granted with TTL(600s)")
        #expect(try await etcdctl("put", "a", "1", "--lease", id) == ["OK"])
        let time = try await etcdctl("lease", "timetolive", id, "--keys")[0]
        #expect(time.hasPrefix(granted + ", remaining(") && time.hasSuffix("attached keys([a])"))
        #expect(
          try await etcdctl("lease", "keep-alive", "--once", id) == [
            "lease \(id) keepalived with TTL(600)"
          ])
        #expect(try await etcdctl("lease", "list") == ["found 1 leases", id])
        #expect(try await etcdctl("lease", "revoke", id) == ["lease \(id) revoked"])
        #expect(try await etcdctl("get", "a") == [])
      }
    }

    @Test("Locks work, and an alarm that would have no effect is refused")
    func locks() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let etcdctl = try Etcdctl([node])
        #expect(try await etcdctl("lock", "a", "echo", "held") == ["held"])
        let client = try await DatastoreClient(node.data + "/datastore.sock")
        let refusal = await #expect(throws: GRPCStatus.self) {
          try await client.call("Maintenance/Alarm") { request in
            for field in [1, 3] as [UInt64] { request.add(field, true) }
          }
        }
        #expect(refusal?.code == 12)
        #expect(try await etcdctl("alarm", "list") == [])
      }
    }

    /// etcdctl waits for each watch before it asks for the next, and grpc-go pings after each
    /// answer. It would replace a closed connection without a word, and begin another call.
    @Test("A busy client keeps its connection")
    func busyClient() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let etcdctl = try Etcdctl([node])
        #expect(try await etcdctl("put", "last", "1") == ["OK"])
        // etcdctl ends with its input. A pipe that it holds open itself has no end.
        let script = """
          mkfifo ~/input && exec <>~/input
          { seq -f "watch k%g" 2000; echo watch last --rev 2; } >~/input
          exec "$0" "$@" watch -i
          """
        let watch = try Tool(
          "bash", ["-c", script, etcdctl.program] + etcdctl.options, node.directory)
        try await eventually("the last watch has its change", within: .seconds(120)) {
          watch.lines == ["PUT", "last", "1"]
        }
        #expect(try await node.etcdMetric(#"grpc_server_started_total{grpc_method="Watch""#) == 1)
        watch.end()
        try await eventually("the call counts as cancelled") {
          try await node.etcdMetric(
            #"grpc_server_handled_total{grpc_code="Canceled",grpc_method="Watch""#) == 1
        }
      }
    }

    @Test("The printed address serves etcdctl, and pages with both versions of HTTP")
    func secondAddress() async throws {
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let url = "https://\(Sandbox.makeAddress()):2379"
        node.flags = ["--datastore-api", url]
        try await node.start()
        let directory = sandbox.directory.path + "/client"
        let printed = try await node.succeed("datastore", "credentials", directory)
        #expect(printed.hasPrefix("--etcd-servers=\(url)\n"))
        let files = ["--cacert", "ca.crt", "--cert", "client.crt", "--key", "client.key"].map {
          $0.hasPrefix("--") ? $0 : "\(directory)/\($0)"
        }
        let put = try await Tool(
          try #require(Etcdctl.program), files + ["--endpoints", url, "put", "a", "1"],
          node.directory
        ).result()
        try #require(put.out == "OK\n", "\(put)")
        let pages = [
          ("version", "etcdserver", 200), ("health", #""health":"true""#, 200),
          ("metrics", "etcd_server_has_leader 1", 200), ("other", "GET /version", 404),
        ]
        for version in ["1.1", "2"] {
          for (path, text, code) in pages {
            let words = [
              "--http" + version, "-sSw", "%{http_version} %{http_code}", "\(url)/\(path)",
            ]
            let page = try await Tool("curl", files + words, node.directory).result()
            #expect(page.out.contains(text) && page.out.hasSuffix("\(version) \(code)"), "\(page)")
          }
        }
      }
    }

    @Test("Members, their health, their data, and the metrics of a change of leader")
    func members() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let etcdctl = try Etcdctl(nodes)
        #expect(try await etcdctl("put", "a", "1") == ["OK"])
        _ = try await etcdctl("endpoint", "health")
        let members = try await etcdctl("member", "list").map { $0.components(separatedBy: ", ") }
        #expect(members.map { $0[1] } == ["started", "started", "started"])
        #expect(members.map { $0[2] }.sorted() == ["n1", "n2", "n3"])

        try await eventually("all nodes have the same data") {
          let outcome = try await etcdctl.run(["endpoint", "hashkv", "--rev", "2"])
          let lines = outcome.out.split(separator: "\n")
          let hashes = lines.map { $0.components(separatedBy: ", ").last }
          return outcome.code == 0 && hashes.count == 3 && Set(hashes).count == 1
        }

        var leader: Node? = nil
        var other: [String] = []
        // The datastore may just move the leader by itself.
        try await eventually("move-leader says what to use instead") {
          let status = try await etcdctl("endpoint", "status").map {
            $0.components(separatedBy: ", ")
          }
          leader = zip(nodes, status).first { $1[4] == "true" }?.0
          other = status.filter { $0[4] == "false" }.map { $0[1] }
          let outcome = try await etcdctl.run(["move-leader", other[0]])
          // It stays only with the leader of the membership.
          let preferred = try await nodes[0].status().leader
          return leader != nil && leader?.name == preferred && outcome.code != 0
            && outcome.err.contains("muster maintenance enter")
        }
        try await checkMetrics(nodes, leader: try #require(leader), followers: other)
      }
    }

    /// - Parameter followers: Their ids.
    private func checkMetrics(_ nodes: [Node], leader: Node, followers: [String]) async throws {
      let others = nodes.filter { $0 !== leader }
      let node = others[0]
      let etcdctl = try Etcdctl([others[0]])
      let handled = #"grpc_server_handled_total{grpc_code="OutOfRange",grpc_method="Range""#
      #expect(try await etcdctl.run(["get", "a", "--rev", "9"]).code == 1)
      #expect(try await node.etcdMetric(handled) == 1)
      #expect(try await node.etcdMetric("etcd_server_quota_backend_bytes ") == Double(2 << 30))
      #expect(try await node.etcdMetric("etcd_disk_wal_fsync_duration_seconds_count") > 0)
      try await eventually("the leader has timed a heartbeat") {
        // A follower's read needs none: the leader and it are a majority.
        _ = try await Etcdctl([leader])("get", "a")
        return try await leader.etcdMetric(
          #"etcd_network_peer_round_trip_time_seconds_count{To="\#(followers[0])"}"#) > 0
      }
      let changes = try await node.etcdMetric("etcd_server_leader_changes_seen_total")
      leader.kill()
      try await eventually("the change of leader and the lost member are counted") {
        var failures = 0.0
        for node in others { failures += try await node.etcdMetric("etcd_network_peer_sent_fail") }
        return try await node.etcdMetric("etcd_server_leader_changes_seen_total") > changes
          && failures > 0
      }
    }
  }
}
