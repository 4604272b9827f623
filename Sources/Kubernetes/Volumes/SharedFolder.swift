import Membership
import Platform

/// Looks into a target that is a folder. Every access to a share without its server blocks, so only
/// child processes touch it.
package enum SharedFolder {
  /// Returns whether a path exists.
  /// - Throws: `Failure` if the folder answers with another error, or not in time.
  package static func has(_ path: String, within limit: Duration = .seconds(30)) async throws
    -> Bool
  {
    let output = try await Workshop.run(["stat", "--format=%i", "--", path], limit: limit)
    if output.code == 0 { return true }
    let absences = [": No such file or directory", ": Not a directory"]
    let complaint = output.errors.last { $0.hasPrefix("stat: ") } ?? ""
    if absences.contains(where: { complaint.firstRange(of: $0) != nil }) { return false }
    let problem =
      output.hasTimedOut ? "\(escapedForDisplay(path)) gives no answer in time" : output.lastWords
    throw Failure("\(problem). Check that folder's mount and its server", .unreachable)
  }
}
