// The operator's program that switches a machine off. It is not in hooks.d: programs there run for
// every event, and end with success for those that they do not know.

import Basics
package import Membership
package import NodeFiles
import Platform

/// The file `fence` in the data directory.
package struct FenceHook: Sendable {
  package let path: String

  /// Returns nil if there is no such program.
  package init?(_ directory: DataDirectory) {
    path = directory.path + "/fence"
    guard directory.exists(path) else { return nil }
  }

  /// Returns why the machine is not known to be off; nil if it is.
  package func run(for member: Member, limit: Duration) async -> String? {
    guard let file = FileStatus(path, followingLinks: true) else { return "it has vanished" }
    if let problem = HookDirectory.permissionProblem(file, path) { return problem }
    let variables = [
      "MUSTER_HOOK": "fence", "MUSTER_ABOUT": member.name,
      "MUSTER_ADDRESS": member.record.endpoints.cluster.host.description,
    ]
    let process = HookProcess(
      program: path, environment: ChildProcess.environment(setting: variables), input: [],
      limit: limit)
    let result = await process.run(onStart: { _ in }, mustStop: { false })
    guard result.end != .exit(0) else { return nil }
    return result.end.problem(limit: limit) ?? "it has vanished"
  }
}
