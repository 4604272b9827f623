import Foundation
import Testing

@testable import Lifecycle
@testable import NodeKit

@Suite("Recovery of a data dir after an interrupted change")
struct FormationTests {
  private func makeDataDirectory() throws -> DataDirectory {
    let path = NSTemporaryDirectory() + "muster-formation-\(UUID().uuidString)"
    try FileManager.default.createDirectory(
      atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
    return DataDirectory(path)
  }

  private func write(_ text: String, _ path: String) throws {
    let parent = (path as NSString).deletingLastPathComponent
    try FileManager.default.createDirectory(
      atPath: parent, withIntermediateDirectories: true)
    try text.write(toFile: path, atomically: true, encoding: .utf8)
  }

  /// Returns the content of `data.mdb` in each directory of the archive whose name has that prefix.
  private func archivedLogs(_ prefix: String, _ directory: DataDirectory) throws -> [[UInt8]?] {
    try FileManager.default.contentsOfDirectory(atPath: directory.retiredData)
      .filter { $0.hasPrefix(prefix) }
      .map { try directory.read("\(directory.retiredData)/\($0)/data.mdb") }
  }

  @Test("A complete new identity replaces the old one, even if some of its files are missing")
  func completeIdentity() throws {
    let directory = try makeDataDirectory()
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let file = NodeFile(
      cluster: "1", node: "00000000000000aa", name: "n1", role: .worker, address: "127.0.0.1",
      clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
    try write("old", directory.nodeFile)
    try write("old", directory.identity + "/node.crt")
    try file.save(directory, into: directory.newIdentity)
    try write("new", directory.newIdentity + "/node.key")
    try InitialNodeFiles.settle(directory)
    #expect(try NodeFile.load(directory) == file)
    #expect(try directory.read(directory.identity + "/node.key") == Array("new".utf8))
    #expect(!directory.exists(directory.newIdentity))
  }

  /// The last completed step of the change to a new cluster.
  enum FormationStep: Int, CaseIterable {
    case named, archived, unnamed, removed, moved
  }

  @Test(
    "After the new cluster is named, recovery finishes the change from any step",
    arguments: FormationStep.allCases)
  func newCluster(_ step: FormationStep) throws {
    let directory = try makeDataDirectory()
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    var file = NodeFile(
      cluster: "000000000000000a", node: "00000000000000aa", name: "n1", role: .controlPlane,
      address: "127.0.0.1", clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
    let archived = directory.retiredData + "/log-000000000000000a/data.mdb"
    try write("old", step == .named ? directory.log + "/data.mdb" : archived)
    if step.rawValue < FormationStep.unnamed.rawValue { try file.save(directory) }
    if step.rawValue < FormationStep.removed.rawValue {
      try write("old", directory.identity + "/node.key")
      try write("half", directory.identity + "/.node.key.7.tmp")
    }
    file.cluster = "000000000000000b"
    let identity = step == .moved ? directory.identity : directory.newIdentity
    try file.save(directory, into: identity)
    try write("new", identity + "/node.key")
    try write("new", directory.newLog + "/data.mdb")
    for _ in 0..<2 {
      try InitialNodeFiles.settle(directory)
      #expect(try NodeFile.load(directory) == file)
      #expect(try directory.read(directory.log + "/data.mdb") == Array("new".utf8))
      #expect(try directory.read(directory.identity + "/node.key") == Array("new".utf8))
      #expect(try archivedLogs("log-000000000000000a", directory) == [Array("old".utf8)])
      #expect(!directory.exists(directory.newLog) && !directory.exists(directory.newIdentity))
    }
  }

  @Test(
    "A new log is deleted and the old one kept if the new cluster was not named yet")
  func unnamedLog() throws {
    let directory = try makeDataDirectory()
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let file = NodeFile(
      cluster: "a", node: "00000000000000aa", name: "n1", role: .controlPlane,
      address: "127.0.0.1", clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
    try file.save(directory)
    try write("old", directory.log + "/data.mdb")
    try write("new", directory.newLog + "/data.mdb")
    try write("new", directory.newIdentity + "/node.key")
    try InitialNodeFiles.settle(directory)
    #expect(try NodeFile.load(directory) == file)
    #expect(try directory.read(directory.log + "/data.mdb") == Array("old".utf8))
    #expect(!directory.exists(directory.newLog))
  }

  @Test("An incomplete new identity changes nothing")
  func incompleteIdentity() throws {
    let directory = try makeDataDirectory()
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let file = NodeFile(
      cluster: "1", node: "00000000000000aa", name: "n1", role: .worker, address: "127.0.0.1",
      clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
    try file.save(directory)
    try write("new", directory.newIdentity + "/node.key")
    try InitialNodeFiles.settle(directory)
    #expect(try NodeFile.load(directory) == file)
    #expect(directory.exists(directory.newIdentity + "/node.key"))
  }

  @Test(
    "The log of a demoted node is archived, and the key of its Kubernetes CA is deleted",
    arguments: 0...2)
  func demoted(_ step: Int) throws {
    let directory = try makeDataDirectory()
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let file = NodeFile(
      cluster: "a", node: "00000000000000aa", name: "n1", role: .worker, address: "127.0.0.1",
      clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443, roleIndex: 7)
    try file.save(directory)
    let archived = directory.retiredData + "/log-a/data.mdb"
    try write("old", step == 0 ? directory.log + "/data.mdb" : archived)
    try write("ca", directory.kubernetes + "/ca.crt")
    if step < 2 { try write("key", directory.kubernetes + "/ca.key") }
    try InitialNodeFiles.settle(directory)
    #expect(try archivedLogs("log-a", directory) == [Array("old".utf8)])
    #expect(!directory.exists(directory.log))
    #expect(!directory.exists(directory.kubernetes + "/ca.key"))
    #expect(directory.exists(directory.kubernetes + "/ca.crt"))
    #expect(try NodeFile.load(directory)?.roleIndex == 7)
  }

  @Test("A promoted node starts with its new log, and its list of servers is deleted")
  func promoted() throws {
    let directory = try makeDataDirectory()
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let file = NodeFile(
      cluster: "a", node: "00000000000000aa", name: "n1", role: .controlPlane,
      address: "127.0.0.1", clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
    try file.save(directory)
    try write("new", directory.newLog + "/data.mdb")
    try write("{}", directory.workerState)
    try InitialNodeFiles.settle(directory)
    #expect(try directory.read(directory.log + "/data.mdb") == Array("new".utf8))
    #expect(!directory.exists(directory.workerState) && !directory.exists(directory.newLog))
  }
}
