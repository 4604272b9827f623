import Basics
package import NodeKit
import Platform
package import Replication

/// `identity/contact.json`: when this node last had a leader. A healthy node writes it once a
/// minute, which bounds the time of a crash.
package struct ContactFile: Codable, Sendable {
  /// Milliseconds since 1970.
  private var time: Int64
  private var recordedUntil: Int64?
  private var stopped: Bool
  private var stoppedLast: Bool
  private var running: Bool?
  private var boot: String?

  /// Returns nil if there is no file.
  static func load(_ directory: DataDirectory) throws -> LeaderContact? {
    guard let bytes = try directory.read(directory.leaderContact) else { return nil }
    let file = try JSON.decode(ContactFile.self, bytes)
    var contact = LeaderContact(
      time: Timestamp(milliseconds: file.time),
      recordedUntil: file.recordedUntil.map { Timestamp(milliseconds: $0) })
    contact.wasStopped = file.stopped
    contact.wasStoppedLast = file.stoppedLast
    contact.wasRunning = file.running == true
    contact.hasRebooted = file.boot != CommandDeadline.boot
    return contact
  }

  /// Writes the file, or removes it if there is no contact to remember.
  package static func store(_ contact: LeaderContact?, in directory: DataDirectory) async throws {
    try await LocalMachine.change(directory.leaderContact, within: .seconds(2)) { path in
      guard let contact else {
        if directory.exists(path) { try directory.remove(path) }
        return
      }
      // A data directory that was moved or deleted must not come back with only this file.
      guard directory.exists(FileSystem.parent(of: path)) else { return }
      let file = ContactFile(
        time: contact.time.milliseconds, recordedUntil: contact.recordedUntil?.milliseconds,
        stopped: contact.wasStopped, stoppedLast: contact.wasStoppedLast,
        running: contact.wasRunning, boot: contact.hasRebooted ? nil : CommandDeadline.boot)
      try directory.write(try JSON.encode(file), to: path)
    }
  }
}
