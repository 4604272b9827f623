// Commands on a damaged log say what is damaged, where, and what to do. None ends by a signal.

import Foundation
import Raft
import Testing

extension Program {
  @Suite("A damaged log")
  struct DamagedLogTests {
    /// Returns a stopped node with at least `count` events.
    private func stoppedNode(_ sandbox: Sandbox, events count: Int) async throws -> Node {
      let node = try await sandbox.startNode("n1")
      let appender = Appender([node], from: 0)
      try await eventually("\(count) events are written") {
        try await node.status().index >= count
      }
      _ = await appender.finish()
      #expect(try await node.stop() == 0)
      return node
    }

    /// Runs a command on a node's data directory, and records an issue if a signal ends it.
    private func runWithoutSignal(
      _ node: Node, _ command: [String], _ note: String,
      sourceLocation: SourceLocation = #_sourceLocation
    ) async throws -> CommandResult {
      let running = try MusterProcess(command + ["--data-dir", node.data], in: node.directory)
      let outcome = try await running.result()
      #expect(
        running.process.terminationReason == .exit,
        "\(command) \(note): signal \(outcome)", sourceLocation: sourceLocation)
      return outcome
    }

    @Test(
      "A log that is damaged before the others joined is fetched from them",
      arguments: [(place: 0, index: 1), (place: 0, index: 2), (place: 1, index: 2)])
    func early(place: Int, index: Int) async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let node = nodes[place]
        let events = try await node.events()
        try await eventually("it has noted the others") {
          let letter = try? String(
            contentsOfFile: node.data + "/identity/introductions.json", encoding: .utf8)
          return letter?.contains("n3") == true
        }
        #expect(try await node.stop() == 0)
        let data = try LogBytes(node)
        for offset in data.offsets(ofEntry: UInt64(index), hash: events[index - 1].hash) {
          try data.flip(offset + 20, 0x40)
        }
        #expect(try await node.run("repair", "--yes", "--keep-prefix").code != 0)
        try await node.succeed("repair", "--yes")
        try await node.start()
        try await node.waitUntil("verify", "--cluster", says: "3 of 3 replicas have one history")
        #expect(try await node.events().prefix(events.count).map(\.hash) == events.map(\.hash))
      }
    }

    @Test("Every command reports damage that would otherwise end it by a signal")
    func signalled() async throws {
      try await withSandbox { sandbox in
        let node = try await stoppedNode(sandbox, events: 60)
        let events = try await node.events()
        let data = try LogBytes(node)
        // Gives the entry a size that reaches far beyond the end of the file.
        for offset in data.offsets(ofEntry: 20, hash: events[19].hash) {
          try data.flip(offset - 13, 0x40)
        }
        let target = sandbox.directory.appendingPathComponent("target").path
        for command in [
          ["show", "30"], ["replay"], ["diff", "1", "HEAD"], ["export", target],
          ["timeline", target], ["import", node.data, "--seed"], ["status", "--at", "HEAD"],
          ["events"],
        ] {
          let outcome = try await runWithoutSignal(node, command, "")
          #expect(outcome.code == 65, "\(command): \(outcome)")
          #expect(outcome.err.contains("data.mdb"), "\(command): \(outcome)")
          #expect(outcome.err.contains(node.data), "\(command): \(outcome)")
          #expect(outcome.err.contains("muster repair"), "\(command): \(outcome)")
        }
        #expect(!FileManager.default.fileExists(atPath: target))
        // The events before it can be read.
        #expect(try await node.run("events", "..19").code == 0)
        let diagnosis = try await runWithoutSignal(node, ["repair"], "")
        #expect(diagnosis.code == 65)
        #expect(diagnosis.out.contains("at least events 1 to 19"), "\(diagnosis)")
        #expect(diagnosis.out.contains("after index 19"), "\(diagnosis)")
        try await node.succeed("repair", "--yes", "--keep-prefix")
        let kept = try await node.events()
        #expect(kept.map(\.hash) == events.prefix(19).map(\.hash))
      }
    }

    @Test("Commands print the events before the damage, where it is, and how to read those events")
    func readable() async throws {
      try await withSandbox { sandbox in
        let node = try await stoppedNode(sandbox, events: 60)
        let events = try await node.events()
        let data = try LogBytes(node)
        for damagesSize in [false, true] {
          // Damages the size of the event, or a byte of its content.
          let offsets = data.offsets(ofEntry: 20, hash: events[19].hash)
          for offset in offsets { try data.flip(damagesSize ? offset - 13 : offset + 20, 0x40) }
          let table = try await runWithoutSignal(node, ["events"], "")
          #expect(table.code == 65 && table.lines.count == 1 + 19 + 1, "\(table)")
          #expect(
            table.err.contains("Events 1 to 19 can be read: muster events ..19 --data-dir"),
            "\(table)")
          #expect(table.err.contains(damagesSize ? "after index 19" : "index 20"), "\(table)")
          let json = try await runWithoutSignal(node, ["events", "-o", "json"], "")
          #expect(json.code == 65 && json.lines.count == 19 + 1, "\(json)")
          let newest = try await runWithoutSignal(node, ["events", "-n", "2"], "")
          #expect(newest.code == 65 && newest.out.contains(" 19  "), "\(newest)")
          #expect(try await node.run("events", "..19").code == 0)
          #expect(try await node.run("events", "..25").code == 65)
          let shown = try await runWithoutSignal(node, ["show", "5"], "")
          #expect(shown.code == 65 && shown.out.contains(events[4].hash), "\(shown)")
          #expect(shown.err.contains("Events 1 to 19 can be read"), "\(shown)")
          let verified = try await runWithoutSignal(node, ["verify"], "")
          #expect(verified.code == 65, "\(verified)")
          #expect(verified.out.components(separatedBy: "muster events ..19").count == 2)
          #expect(verified.out.contains("1..19 without a gap"), "\(verified)")

          let target = sandbox.directory.appendingPathComponent("support-\(damagesSize).tar").path
          let bundle = try await runWithoutSignal(node, ["bundle", target], "")
          #expect(bundle.code == 65, "\(bundle)")
          let archive = String(
            decoding: try Data(contentsOf: URL(fileURLWithPath: target)), as: UTF8.self)
          #expect(archive.contains("\nDAMAGED: data.mdb, "), "\(bundle)")
          #expect(archive.contains("events 1..19 of cluster"), "\(bundle)")
          #expect(archive.contains("muster-support/history.muster"))
          for offset in offsets { try data.flip(damagesSize ? offset - 13 : offset + 20, 0x40) }
        }
        // If no event can be read, the archive says so.
        for page in 0..<2 { try data.flip(page * 4096 + 16, 0xff) }
        let target = sandbox.directory.appendingPathComponent("support-none.tar").path
        let bundle = try await runWithoutSignal(node, ["bundle", target], "")
        #expect(bundle.code == 65 && bundle.err.contains("no event of cluster"), "\(bundle)")
        #expect(FileManager.default.fileExists(atPath: target))
        let table = try await runWithoutSignal(node, ["events"], "")
        #expect(table.code == 65 && table.err.contains("No event can be read"), "\(table)")
        #expect(!table.err.contains("lies in that time"), "\(table)")
      }
    }

    @Test("A missing log and the log of another node are reported, with a way to recover")
    func elsewhere() async throws {
      try await withSandbox { sandbox in
        let nodes = [try await sandbox.startNode("n1"), try await sandbox.startNode("n2")]
        let other = try await nodes[1].status().cluster
        for node in nodes { #expect(try await node.stop() == 0) }
        let files = FileManager.default
        try files.moveItem(atPath: nodes[0].data + "/log", toPath: nodes[0].data + "/kept")
        try files.copyItem(atPath: nodes[1].data + "/log", toPath: nodes[0].data + "/log")
        let doctor = try await nodes[0].run("doctor", "--check", "LOG-02")
        #expect(doctor.code == 1 && doctor.out.contains("of cluster \(other)"), "\(doctor)")
        #expect(doctor.out.contains("put this node's own in its place"), "\(doctor)")
        let repair = try await nodes[0].run("repair")
        #expect(repair.code == 65 && repair.err.contains("of cluster \(other)"), "\(repair)")
        #expect(repair.err.contains("put this node's own log in its place"), "\(repair)")
        let verify = try await nodes[0].run("verify")
        #expect(verify.code == 65 && verify.out.contains("of cluster \(other)"), "\(verify)")

        // Now only the identity file is the other node's.
        try files.removeItem(atPath: nodes[0].data + "/log")
        try files.moveItem(atPath: nodes[0].data + "/kept", toPath: nodes[0].data + "/log")
        let identity = nodes[0].data + "/log/identity"
        try files.removeItem(atPath: identity)
        try files.copyItem(atPath: nodes[1].data + "/log/identity", toPath: identity)
        let first = try await nodes[0].run("doctor", "--check", "LOG-01")
        #expect(first.code == 1 && !first.out.contains("muster repair"), "\(first)")

        try files.removeItem(atPath: nodes[1].data + "/log/data.mdb")
        for arguments in [["verify"], ["events"], ["verify", "--file", nodes[1].data]] {
          let outcome = try await nodes[1].run(arguments)
          #expect(outcome.code == 65, "\(outcome)")
          #expect((outcome.err + outcome.out).contains("data.mdb is missing"), "\(outcome)")
          #expect((outcome.err + outcome.out).contains("muster repair"), "\(outcome)")
        }
        let nothing = try await nodes[1].run("repair")
        #expect(nothing.code == 65 && nothing.err.contains("muster import FILE --seed"))
      }
    }

    @Test(
      "Without permission to read the data directory, commands say that and suggest sudo",
      .needsRoot)
    func rights() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let open = sandbox.directory.appendingPathComponent("program").path
        try FileManager.default.copyItem(atPath: Program.executable.path, toPath: open)
        let other = ["/usr/bin/setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", open]
        for isHidden in [false, true] {
          let data = node.data + (isHidden ? "/identity" : "")
          for command in ["events", "verify", "bundle", "repair"] {
            let outcome = try await Tool(
              other[0],
              Array(other[1...]) + [command, "--data-dir", data]
                + (command == "bundle" ? ["-"] : []), sandbox.directory
            ).result()
            #expect(outcome.code == 1, "\(command): \(outcome)")
            #expect(
              outcome.err.contains("no right to read \(data): run as root (sudo"),
              "\(command): \(outcome)")
          }
          let doctor = try await Tool(
            other[0], Array(other[1...]) + ["doctor", "--data-dir", data], sandbox.directory
          ).result()
          #expect(doctor.out.contains("fix: sudo muster doctor"), "\(doctor)")
          #expect(!doctor.out.contains("does not exist"), "\(doctor)")
        }
      }
    }

    @Test("With verify --cluster each replica recomputes its hashes, and a damaged one is named")
    func replicas() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        let sound = try await nodes[0].succeed("verify", "--cluster")
        #expect(sound.contains("every hash computed anew by n1 n2 n3"), "\(sound)")
        let event = try #require(try await nodes[1].events().dropFirst(3).first)
        let data = try LogBytes(nodes[1])
        let offsets = data.offsets(ofEntry: 4, hash: event.hash)
        #expect(!offsets.isEmpty, "\(event)")
        for offset in offsets { try data.flip(offset + 20, 1) }
        let damaged = try await nodes[0].run("verify", "--cluster")
        #expect(damaged.code == 65, "\(damaged)")
        #expect(damaged.out.contains("the log of n2 is damaged: data.mdb, index 4"), "\(damaged)")
        #expect(damaged.out.contains("anew by n1 n3"), "\(damaged)")
        let file = try await nodes[0].run("verify", "--cluster", "--file", nodes[2].data)
        #expect(file.code == 2 && file.err.contains("--cluster asks living nodes"), "\(file)")
      }
    }

    @Test("diff finds a replica's changed byte, and repair names only other nodes as sources")
    func unequal() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(2)
        // The hashes of a short history are always recomputed, so this one is longer.
        for _ in 0..<40 { try await nodes[0].succeed("add-node") }
        // n2 joins again, so the intact events have an earlier node of the same name.
        try await nodes[1].succeed("leave")
        try await nodes[0].admit(nodes[1])
        let last = try await nodes[0].status().index
        try await eventually("n2 has all of it") { try await nodes[1].status().index == last }
        #expect(try await nodes[1].stop() == 0)
        let path = nodes[1].data
        let sound = sandbox.directory.appendingPathComponent("sound").path
        try FileManager.default.copyItem(atPath: path, toPath: sound)
        let equal = try await nodes[0].run("diff", path, sound)
        #expect(equal.code == 0 && equal.out.contains("one history, equal by hash"), "\(equal)")
        let event = try await nodes[1].events()[19]
        let data = try LogBytes(nodes[1])
        for offset in data.offsets(ofEntry: 20, hash: event.hash) { try data.flip(offset + 20, 1) }
        for arguments in [[path], ["HEAD", path], [path, sound], [sound, path]] {
          let found = try await nodes[0].run(["diff"] + arguments)
          #expect(
            found.code == 65 && !found.out.contains("equal by hash"), "\(arguments): \(found)")
          #expect(found.err.contains("data.mdb, index 20"), "\(arguments): \(found)")
        }
        let repair = try await nodes[1].run("repair")
        #expect(repair.out.contains("\nothers      n1\n"), "\(repair)")
      }
    }

    @Test("Damage in the other data that an agent reads at its start is reported, too")
    func facts() async throws {
      try await withSandbox { sandbox in
        let nodes = try await sandbox.startCluster(3)
        #expect(try await nodes[1].stop() == 0)
        let data = try LogBytes(nodes[1])
        let offsets = data.offsets(of: Data("fact/".utf8))
        #expect(!offsets.isEmpty)
        // In the header before a key, the third and fourth byte are the upper half of a size.
        for offset in offsets { try data.flip(offset - 5, 0x40) }
        try nodes[1].launch()
        let start = try await #require(nodes[1].agent).result()
        #expect(start.code == 65 && start.err.contains("muster repair"), "\(start)")
        try await nodes[1].succeed("repair", "--yes")
        try await nodes[1].start()
      }
    }

    @Test(
      "A last page number beyond the end of the file is reported as damage",
      arguments: [(6, 1), (7, 0x80)])
    func lastPage(place: Int, mask: Int) async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        #expect(try await node.stop() == 0)
        let data = try LogBytes(node)
        try data.flip(data.newestMeta + 136 + place, UInt8(mask))
        for command in ["events", "verify", "repair"] {
          let outcome = try await runWithoutSignal(node, [command], "")
          #expect(outcome.code == 65, "\(outcome)")
          #expect((outcome.err + outcome.out).contains("data.mdb has "), "\(outcome)")
        }
      }
    }

    @Test("Whichever bit is flipped, commands end with a result or an error, never by a signal")
    func sweep() async throws {
      try await withSandbox { sandbox in
        let node = try await stoppedNode(sandbox, events: 300)
        let data = try LogBytes(node)
        let commands = [
          (["events"], [0, 65]), (["show", "5"], [0, 2, 65]), (["verify"], [0, 65]),
          (["replay"], [0, 65]), (["diff", "3", "HEAD"], [0, 2, 65]),
          (["events", "-n", "3"], [0, 65]), (["export", "-"], [0, 65]),
          (["bundle", "-"], [0, 65]),
          (["repair"], [0, 65]), (["doctor"], [0, 1]),
        ]
        var random = SplitMix64(seed: 7)
        for round in 0..<160 {
          let page = Int.random(in: 0..<data.usedPages, using: &random)
          // Half of the flips hit the start of a page, which lists its contents.
          let offset = Int.random(in: 0..<(round % 2 == 0 ? 160 : 4096), using: &random)
          let mask = UInt8(1) << UInt8.random(in: 0...7, using: &random)
          let (command, codes) = commands[round % commands.count]
          let note = "byte \(page * 4096 + offset) ^ \(mask)"
          try data.flip(page * 4096 + offset, mask)
          let outcome = try await runWithoutSignal(node, command, note)
          #expect(
            codes.contains(Int(outcome.code)),
            "\(command) \(note): exit code \(outcome.code) \(outcome.err)")
          try data.flip(page * 4096 + offset, mask)
        }
        #expect(try await node.run("verify").code == 0)
      }
    }
  }
}

/// The data file of a stopped node's log, whose bytes can be changed in place.
struct LogBytes {
  let url: URL
  private let original: Data

  init(_ node: Node) throws {
    url = URL(fileURLWithPath: node.data + "/log/data.mdb")
    original = try Data(contentsOf: url)
  }

  private func number(at offset: Int) -> Int {
    (0..<8).reduce(0) { $0 | Int(original[offset + $1]) << (8 * $1) }
  }

  /// The offset of the newest meta page, which is the one that readers use.
  var newestMeta: Int { number(at: 144) > number(at: 4096 + 144) ? 0 : 4096 }
  var usedPages: Int { number(at: newestMeta + 136) + 1 }

  /// Returns the offsets of an entry's value, which begins with a part of its hash. There may be
  /// several, because LMDB copies pages.
  func offsets(ofEntry index: UInt64, hash: String) -> [Int] {
    let key = stride(from: 56, through: 0, by: -8).map { UInt8(truncatingIfNeeded: index >> $0) }
    let hashPrefix = stride(from: 0, to: 8, by: 2).compactMap {
      UInt8(hash.dropFirst($0).prefix(2), radix: 16)
    }
    return offsets(of: Data(key + hashPrefix)).map { $0 + key.count }
  }

  func offsets(of bytes: Data) -> [Int] {
    var offsets: [Int] = []
    while let found = original.range(of: bytes, in: (offsets.last ?? -1) + 1..<original.count) {
      offsets.append(found.lowerBound)
    }
    return offsets
  }

  func flip(_ offset: Int, _ mask: UInt8) throws {
    let file = try FileHandle(forUpdating: url)
    defer { try? file.close() }
    try file.seek(toOffset: UInt64(offset))
    let byte = try file.read(upToCount: 1)?.first ?? 0
    try file.seek(toOffset: UInt64(offset))
    try file.write(contentsOf: Data([byte ^ mask]))
  }
}
