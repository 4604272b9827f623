// A target that is a directory may be missing, hang, or be on the very disk that it has to outlive.

import Basics
import Membership
import Platform

extension ResticRepository {
  /// Throws if the target is a directory that lacks the cluster's repository. Then its disk is not
  /// mounted, and a backup would land on this machine's own.
  package func requireSharedDirectory() async throws {
    let sign = target.repository(of: SavedData.cluster) + "/config"
    guard target.isDirectory, try await !Self.targetHas(sign) else { return }
    throw Failure(
      "\(target) lacks the cluster's backups. Mount the same shared directory there on every node. "
        + "If they are gone for good: muster unset backup.to, and set it again")
  }

  /// Returns whether a path exists in a target that is a directory. A child process looks: unlike a
  /// thread, it can be ended if the share's server is gone for good.
  package static func targetHas(_ path: String) async throws -> Bool {
    let output = await LocalMachine.outcome(of: ["stat", "--format=%i", "--", path], .init())
    if output.code == 0 { return true }
    let absences = [": No such file or directory", ": Not a directory"]
    let complaint = output.errorLines.last { $0.firstRange(of: "stat: ") != nil } ?? ""
    // Rust's stat adds the error's number.
    if absences.contains(where: complaint.contains) { return false }
    let problem =
      output.ending == .timedOut
      ? "\(escapedForDisplay(path)) gives no answer in time" : output.summary
    throw Failure("\(problem). Check that directory's mount and its server", .unreachable)
  }

  /// Returns whether the target is on the same disk as a path, if only on another partition.
  func sharesDisk(with path: String) async throws -> Bool {
    guard target.isDirectory else { return false }
    let table = try await LocalMachine.run(["df", "--output=source", "--", "\(target)", path + "/"])
    let sources = table.split(separator: "\n").suffix(2).map(String.init)
    if Set(sources).count == 1 { return true }
    var devices: [Substring] = []
    for source in sources where source.hasPrefix("/dev/") {
      // It knows no device in a container, or one that is named /dev/root. The names differ then.
      let output = try await LocalMachine.attempt([
        "lsblk", "--inverse", "--raw", "--noheadings", "--paths", "--output=KNAME", source,
      ])
      devices += Set(output.lines.filter { $0.hasPrefix("/dev/") })
    }
    return Set(devices).count < devices.count
  }
}
