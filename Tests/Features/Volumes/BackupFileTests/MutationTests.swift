// Feeds changed backups and exports to their readers. Their hashes and seals are made anew, so that
// the changes reach the decoders behind them.

import Crypto
import Datastore
import Foundation
import Membership
import Raft
import Testing

@testable import NodeKit
@testable import Platform
@testable import muster

@Suite("Mutated backups and exports") final class MutationTests {
  private let path = NSTemporaryDirectory() + "/mutation-" + UUID().uuidString
  private let secret: BackupSecret
  /// The pages of an export with four records, of which one has a lease.
  private var pages: [[UInt8]] = []
  private let manifest: [UInt8]

  init() throws {
    secret = try BackupSecret(Array(String(repeating: "a", count: 64).utf8), origin: "the key")
    var part = LoadRequest(copy: 2)
    part.isFirst = true
    part.revision = 9
    part.leases = [.init(id: 7, seconds: 60)]
    part.records = (2...5).map { (number: UInt64) in
      Record(
        fields: RecordFields(
          id: RecordID(number), created: 2, version: 1, lease: number == 3 ? 7 : 0, previous: nil),
        key: Array("/k\(number)".utf8), value: [1, 2])
    }
    var store = try Store()
    _ = try store.apply(.load(part))
    var written: [[UInt8]] = []
    _ = try DatastoreExport.write(store) { written.append($0) }
    pages = written
    let node = NodeFile(
      cluster: "1", node: "2", name: "n1", role: .controlPlane, address: "10.0.0.1",
      isAddressChosen: nil, clusterPort: 1, datastorePort: 2, apiserverPort: 3)
    manifest = try JSON.encode(
      BackupManifest(
        node: node, time: "now", index: 3, controlPlane: [], hasDatastore: true, hasObjects: true,
        files: [SavedFile(name: "args/a", isExecutable: false)]))
  }

  deinit { unlink(path) }

  private func mutated(_ original: [UInt8], _ random: inout SplitMix64) -> [UInt8] {
    var bytes = original
    for _ in 0..<Int.random(in: 1...3, using: &random) {
      let place = Int.random(in: bytes.indices, using: &random)
      switch Int.random(in: 0..<5, using: &random) {
      case 0: bytes[place] ^= 1 << UInt8.random(in: 0..<8, using: &random)
      case 1: bytes[place] = .random(in: 0...255, using: &random)
      case 2: bytes[place] = Bool.random(using: &random) ? 0 : 255
      case 3: bytes.remove(at: place)
      default: bytes.insert(.random(in: 0...255, using: &random), at: place)
      }
    }
    return bytes
  }

  private func backup(manifest: [UInt8], pages: [[UInt8]]) async throws -> [UInt8] {
    var file: [UInt8] = []
    let writer = try BackupWriter(secret.forWriting()) { file += $0 }
    try await writer.write(BackupPart.manifest) { try $0(manifest) }
    for name in ["args/a", BackupPart.history] { try await writer.write(name) { try $0([1]) } }
    try await writer.write(BackupPart.objects) { try pages.forEach($0) }
    return file
  }

  private func expectLoads(_ file: ExportedFile) throws {
    var store = try Store()
    try file.load { part in
      let result = try store.apply(.load(part))
      #expect(result == .loaded)
    }
    #expect(!store.isLoading && store.revision < 1 << 63)
  }

  @Test("An export is refused before anything changes, or is loaded to its end")
  func exports() throws {
    var random = SplitMix64(seed: 1)
    var loaded = 0
    let original = Array(pages.joined().dropLast(ExportFormat.digestSize))
    for _ in 0..<1500 {
      let bytes = mutated(original, &random)
      try Data(bytes + SHA256.hash(data: bytes)).write(to: URL(filePath: path))
      guard let file = try? ExportedFile(checking: ReadableFile(path)) else { continue }
      try expectLoads(file)
      loaded += 1
    }
    #expect(loaded > 50)
  }

  @Test("The content of a backup is refused, or is loaded to its end")
  func content() async throws {
    var random = SplitMix64(seed: 2)
    var loaded = 0
    for round in 0..<600 {
      var parts = [manifest] + pages
      parts[round % parts.count] = mutated(parts[round % parts.count], &random)
      try await Data(backup(manifest: parts[0], pages: Array(parts[1...])))
        .write(to: URL(filePath: path))
      guard let checked = try? CheckedBackup(path, secret: { secret }) else { continue }
      #expect(!checked.summary.isEmpty && checked.files.allSatisfy(\.isValid))
      try Data(parts[1...].joined()).write(to: URL(filePath: path))
      try expectLoads(ExportedFile(checked.objects, in: try ReadableFile(path)))
      loaded += 1
    }
    #expect(loaded > 50)
  }

  @Test("A backup counts only if the disk returns what was written")
  func readBack() async throws {
    var random = SplitMix64(seed: 3)
    let original = try await backup(manifest: manifest, pages: pages)
    for round in 0..<200 {
      let bytes = round == 0 ? original : mutated(original, &random)
      try Data(bytes).write(to: URL(filePath: path))
      let counts: Void? = try? CheckedBackup.requireWhole(
        path, secret: secret, size: UInt64(original.count), objects: 4)
      #expect((counts != nil) == (bytes == original))
    }
  }

  @Test("An import names the command for a backup")
  func backupAsExport() async throws {
    try await Data(backup(manifest: manifest, pages: pages)).write(to: URL(filePath: path))
    let failure = #expect(throws: Failure.self) { try ExportedFile(checking: ReadableFile(path)) }
    #expect(failure?.message.contains("muster restore") == true)
  }
}
