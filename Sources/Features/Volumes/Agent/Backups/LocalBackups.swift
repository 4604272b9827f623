import Basics
import Membership
package import NodeKit
import Platform

/// The backup files that a server keeps on its own disk, unless it has a schedule of its own.
///
/// Their key lies beside them, since the data directory has all that they contain. With
/// `backup.key`, the operator's own files would get a key of which nobody has a copy.
package struct LocalBackups: Sendable {
  private let directory: DataDirectory

  package init(_ directory: DataDirectory) { self.directory = directory }

  /// The path of their key.
  package var key: String { directory.localBackups + "/key" }

  /// Returns whether there is a file to restore, and the key that opens it.
  package func hasBackup() async throws -> Bool {
    let names = try await LocalMachine.names(in: directory.localBackups)
    return names.contains("key") && names.contains { $0.hasSuffix("Z.backup") }
  }

  /// Deletes the oldest files while the disk is short of room. The newest one stays.
  package func reclaimSpace() async throws {
    _ = try await makeRoom(for: 0)
  }

  /// Makes room for a new file in the same way, and returns whether it fits.
  package func makeRoom() async throws -> Bool {
    // A backup is at most as large as the log with the datastore.
    let sizes = try await VolumeDirectories(directory).sizes(
      of: [directory.log], within: .seconds(30))
    return try await makeRoom(for: sizes[directory.log] ?? 0)
  }

  /// Creates the directory and the key if they are missing.
  /// - Returns: the arguments of `muster backup` for such a file. It gets no event, since it does
  ///   not outlast its machine.
  package func prepare() async throws -> [String] {
    if try await LocalMachine.status(of: key) == nil {
      try await LocalMachine.change(key) { [directory] in
        try directory.write(Array((hex(Random.bytes(32)) + "\n").utf8), to: $0)
      }
    }
    return ["--key-file", key, "--unrecorded"]
  }

  private func makeRoom(for bytes: Int64) async throws -> Bool {
    func fits() async throws -> Bool {
      let budget = try await LocalMachine.read(directory.path) { [directory] _ in
        try DiskBudget(
          disk: LocalMachine.space(at: directory.path), isShared: true,
          ofKubelet: directory.diskReserve())
      }
      return budget.room(for: .copyInUse).bytes > bytes
    }
    if try await fits() { return true }
    // A name ends with the time, after an underscore.
    let files = try await LocalMachine.names(in: directory.localBackups)
      .filter { $0.hasPrefix("muster_") && $0.hasSuffix(".backup") }
      .sorted { $0.split(separator: "_").last ?? "" < $1.split(separator: "_").last ?? "" }
    let newest = files.last { $0.hasSuffix("Z.backup") }
    for name in files where name != newest {
      try await LocalMachine.remove("\(directory.localBackups)/\(name)")
      if try await fits() { return true }
    }
    return false
  }
}
