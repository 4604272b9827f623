// The operator's program that switches a machine off. It is not in hooks.d: programs there run for
// every event, and end with success for those that they do not know.

import Basics
import Glibc
package import Membership
import Platform
package import Projections

/// The file `fence` in the data directory.
package struct FenceHook: Sendable {
  package let path: String

  /// Returns nil if there is no such program.
  package init?(_ directory: DataDirectory) {
    path = directory.path + "/fence"
    guard directory.exists(path) else { return nil }
  }

  /// Returns whether a server could run its hook. It runs nothing.
  package static func state(in directory: DataDirectory, of node: String) -> FenceHookState {
    guard let hook = FenceHook(directory) else { return FenceHookState(on: node, .missing) }
    guard let problem = hook.obstacle else { return FenceHookState(on: node, .ready) }
    let parts = problem.split(separator: "; run: ", maxSplits: 1).map(String.init)
    return FenceHookState(on: node, .unusable, problem: parts[0], fix: parts.dropFirst().first)
  }

  private var obstacle: String? {
    guard let file = FileStatus(path, followingLinks: true), file.kind == .file else {
      return "\(path) is no file"
    }
    if let problem = HookDirectory.permissionProblem(file, path) { return problem }
    guard access(path, X_OK) == 0 else {
      return "\(path) is not executable; run: chmod u+x \(shellQuoted(path))"
    }
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    defer { if descriptor >= 0 { close(descriptor) } }
    // The kernel reads no more of the first line.
    var start = [UInt8](repeating: 0, count: 256)
    guard read(descriptor, &start, start.count) >= 0 else { return "\(path) cannot be read" }
    if start.starts(with: "\u{7f}ELF".utf8) { return nil }
    guard start.starts(with: "#!".utf8) else { return "\(path) lacks a first line like #!/bin/sh" }
    let line = start.dropFirst(2).prefix { !"\n\0".utf8.contains($0) }
    let name = String(decoding: line.split { " \t".utf8.contains($0) }.first ?? [], as: UTF8.self)
    return access(name, X_OK) == 0 ? nil : "\(path) needs \(quoted(name)), which is no program"
  }

  /// Returns why the machine is not known to be off; nil if it is.
  package func run(for member: Member, limit: Duration) async -> String? {
    if let obstacle { return obstacle }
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
