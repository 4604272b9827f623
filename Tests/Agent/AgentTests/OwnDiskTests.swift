import Foundation
import Testing

@testable import Lifecycle
@testable import NodeKit
@testable import Platform

@Suite("A log on a disk of its own")
struct OwnDiskTests {
  /// A data directory beside the directories to which its links lead.
  private struct Machine {
    let root: String
    var directory: DataDirectory { DataDirectory(root + "/data") }

    init(root: String) { self.root = root }

    init(links: [String]) throws {
      root = NSTemporaryDirectory() + "muster-disks-\(UUID().uuidString)"
      try directory.makeDirectory(directory.path)
      for link in links {
        let disk = link == "log" ? "/fast" : "/large"
        try directory.makeDirectory(root + disk + "/lost+found")
        try directory.makeDirectory(FileSystem.parent(of: "\(directory.path)/\(link)"))
        let isInPlainLog = link != "log" && !links.contains("log")
        try FileManager.default.createSymbolicLink(
          atPath: "\(directory.path)/\(link)",
          withDestinationPath: (isInPlainLog ? "../.." : "..") + disk)
      }
      try NodeFile(
        cluster: "a", node: "00000000000000aa", name: "n1", role: .controlPlane,
        address: "127.0.0.1", clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443
      ).save(directory)
    }

    static let files = ["identity", "data.mdb", "datastore/log-1", "datastore/records-1/data.mdb"]

    func fill(_ path: String, with text: String, files: [String] = files) throws {
      for file in files { try directory.write(Array(text.utf8), to: "\(path)/\(file)") }
    }

    /// Returns the content of each file of a log.
    func texts(_ path: String) throws -> [String?] {
      try Self.files.map { file in
        try directory.read("\(path)/\(file)").map { String(decoding: $0, as: UTF8.self) }
      }
    }

    /// Moves a directory, and returns copies of this machine after each step.
    func crashes(moving source: String, to target: String) throws -> [Machine] {
      var copies: [Machine] = []
      try directory.moveByCopying(source, to: target) {
        let copy = "\(root)-\(UUID().uuidString)"
        #expect(throws: Never.self) { try FileManager.default.copyItem(atPath: root, toPath: copy) }
        copies.append(Machine(root: copy))
      }
      return copies
    }

    func remove() { try? FileManager.default.removeItem(atPath: root) }
  }

  static let layouts = [["log"], ["log/datastore"], ["log", "log/datastore"]]

  @Test(
    "After a crash at any step, the old or the new log is whole on its disks, and the old is kept",
    arguments: layouts)
  func replacement(links: [String]) throws {
    let machine = try Machine(links: links)
    let directory = machine.directory
    #expect(!directory.hasContent(directory.log))
    try machine.fill(directory.log, with: "old")
    try machine.fill(directory.newLog, with: "new")
    let crashes =
      try machine.crashes(moving: directory.log, to: directory.retiredData + "/log-a")
      + machine.crashes(moving: directory.newLog, to: directory.log) + [machine]
    defer { for crash in crashes { crash.remove() } }
    var outcomes: Set<[String?]> = []
    for crash in crashes {
      let directory = crash.directory
      try InitialNodeFiles.settle(directory)
      let log = try crash.texts(directory.log)
      let kept = directory.retiredData + "/log-a"
      outcomes.insert(log)
      #expect(try crash.texts(kept).allSatisfy { $0 == (log[0] == "new" ? "old" : nil) })
      #expect(!directory.hasUnfinishedChange)
      let disk = links.contains("log/datastore") ? "/large" : "/fast/datastore"
      #expect(directory.exists(crash.root + disk + "/log-1"))
      #expect(directory.exists(crash.root + "/fast/data.mdb") == links.contains("log"))
    }
    #expect(outcomes == Set(["old", "new"].map { [String?](repeating: $0, count: 4) }))
  }

  @Test("Other files on the log's disk stay there")
  func otherFiles() throws {
    let machine = try Machine(links: ["log"])
    defer { machine.remove() }
    let directory = machine.directory
    try machine.fill(directory.log, with: "other", files: ["photos/1"])
    #expect(try directory.archiveLog(of: "a", before: .leave) == nil)
    try machine.fill(directory.log, with: "old")
    let kept = try #require(try directory.archiveLog(of: "a", before: .leave))
    #expect(try machine.texts(kept).allSatisfy { $0 == "old" })
    #expect(
      directory.exists(machine.root + "/fast/photos/1") && !directory.exists(kept + "/photos"))
  }

  @Test(
    "The command that moves a node aside works twice, and keeps its disks",
    arguments: [[]] + layouts)
  func moveAside(links: [String]) throws {
    let machine = try Machine(links: links)
    defer { machine.remove() }
    let directory = machine.directory
    for text in ["first", "second"] {
      try machine.fill(directory.log, with: text)
      let (command, target) = directory.commandToMoveAside(directory.path)
      let shell = try Process.run(URL(filePath: "/bin/sh"), arguments: ["-c", command])
      shell.waitUntilExit()
      #expect(shell.terminationStatus == 0, "\(command)")
      #expect(try machine.texts(target + "/log").allSatisfy { $0 == text })
      #expect(!directory.exists(directory.nodeFile) && !directory.hasContent(directory.log))
      #expect(directory.disks.dropFirst() == links.map { "\(directory.path)/\($0)" }[...])
    }
  }

  @Test("A repair that ends at any step keeps the objects", arguments: [[]] + layouts, 1...3)
  func repair(links: [String], steps: Int) throws {
    let machine = try Machine(links: links)
    defer { machine.remove() }
    let directory = machine.directory
    try machine.fill(directory.log, with: "old")
    try machine.fill(directory.newLog, with: "new", files: ["identity", "data.mdb"])
    let moves = [
      (directory.log, directory.logInRepair), (directory.newLog, directory.log),
      (directory.logInRepair + "/datastore", directory.datastore),
    ]
    for (source, target) in moves.prefix(steps) { try directory.move(source, to: target) }
    try InitialNodeFiles.settle(directory)
    #expect(try machine.texts(directory.log) == ["new", "new", "old", "old"])
    #expect(!directory.hasUnfinishedChange)
  }

  @Test("A damaged record of a move deletes nothing", arguments: ["", "identity", "log/.."])
  func damagedMark(text: String) throws {
    let machine = try Machine(links: ["log"])
    defer { machine.remove() }
    let directory = machine.directory
    try directory.write(Array(text.utf8), to: directory.discardMark)
    #expect(throws: Failure.self) { try directory.finishMove() }
    #expect(directory.exists(directory.nodeFile))
  }
}
