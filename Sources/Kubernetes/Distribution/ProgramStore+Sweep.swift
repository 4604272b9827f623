package import Basics
import FoundationEssentials
import Glibc
package import Membership
import NodeKit
import Platform

extension ProgramStore {
  /// The time after an upgrade in which an operator may still go back without a download.
  package static let retention: Duration = .seconds(86_400)

  /// Returns the sets that came before the current one, if that has been in use for a day. A set
  /// that came later is waiting for an upgrade.
  package func superseded(at now: Timestamp) throws -> [ProgramSet] {
    guard let current = try current, let link = FileStatus(directory.programs + "/current"),
      now - Timestamp(seconds: link.seconds) >= Self.retention
    else { return [] }
    func arrival(of set: ProgramSet) -> Int64? { FileStatus(path(of: set) + "/list")?.seconds }
    return try listed.filter {
      $0.name != current.name && arrival(of: $0) ?? .max < arrival(of: current) ?? .min
    }
  }

  /// Deletes a set unless a process runs from it, as the shim of every pod does that began with it.
  /// - Returns: whether it did.
  package func removeIfUnused(_ set: ProgramSet) async throws -> Bool {
    // A download that has the lock may take programs from this set.
    guard let lock = try lockIfFree() else { return false }
    defer { close(lock) }
    let prefix = URL(filePath: path(of: set)).resolvingSymlinksInPath().path + "/"
    let isUsed = try await LocalMachine.names(in: "/proc").filter { Int32($0) != nil }.contains {
      pid in
      // A process that has ended, or a thread of the kernel, has no program.
      let program = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(pid)/exe")
      return program?.hasPrefix(prefix) == true
    }
    if !isUsed { try directory.removeTree(path(of: set)) }
    return !isUsed
  }
}
