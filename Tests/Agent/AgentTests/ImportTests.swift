import EventLog
import Foundation
import NodeKit
import Raft
import Replay
import Testing

@Suite("A log created from an export file")
struct ImportTests {
  /// Writes an export with valid hashes but unreadable events.
  private func export(_ scratch: URL, count: UInt64) throws -> String {
    let log = scratch.appending(path: "source").path
    try EventLog.create(directory: log, identity: LogIdentity(cluster: 1, node: 1))
    let source = try EventLog.open(directory: log, mode: .readWrite)
    source.submit(
      LogWrite(
        entries: (1...count).map { Entry(index: $0, term: 1, kind: .normal, payload: [0xff]) },
        hardState: HardState(term: 1, vote: 0, commit: count)))
    source.close()
    let stored = try EventLog.open(directory: log, mode: .readOnly)
    defer { stored.close() }
    let file = scratch.appending(path: "file.muster").path
    var bytes: [UInt8] = []
    try EventHistory(LogSource(stored)).export { bytes += $0 }
    try Data(bytes).write(to: URL(filePath: file))
    return file
  }

  @Test("is deleted if an event cannot be read, and existing files are never deleted")
  func failed() throws {
    let scratch = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    try FileManager.default.createDirectory(at: scratch, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: scratch) }
    let file = try export(scratch, count: 3)
    let target = scratch.appending(path: "target").path
    #expect(throws: HistoryError.self) { try HistoryReader.restore(file: file, to: target) }
    #expect(!FileManager.default.fileExists(atPath: target))
    try FileManager.default.createDirectory(atPath: target, withIntermediateDirectories: false)
    try Data("mine".utf8).write(to: URL(filePath: target + "/note"))
    #expect(throws: (any Error).self) { try HistoryReader.restore(file: file, to: target) }
    #expect(FileManager.default.contents(atPath: target + "/note") == Data("mine".utf8))
  }
}
