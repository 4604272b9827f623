// What commands say when no agent answers: why none does, and what to type next.

import Glibc
import Platform

/// No agent listens on the admin socket.
package struct NotRunning: Error, Sendable, CustomStringConvertible {
  /// The data directory whose agent was called.
  package let directory: DataDirectory

  /// Creates the error. Its text describes the directory as it is when the text is read.
  package init(directory: DataDirectory) { self.directory = directory }

  /// The reason and the next step. Each command ends a line, so that it can be copied.
  package var description: String { AgentAbsence(in: directory).lines.joined(separator: "\n") }

  /// The description in one line.
  package var line: String { AgentAbsence(in: directory).lines.joined(separator: ". ") }
}

/// The facts that decide the advice of `NotRunning`.
struct AgentAbsence {
  enum Cause: Equatable {
    /// This user cannot see whether there is a node.
    case noPermission
    /// An agent holds the lock, but does not listen.
    case busy(pid: Int)
    case stopped(hasLog: Bool)
    /// There are files of a node, but no `node.json`.
    case incomplete
    /// No node was ever started here.
    case fresh(hasDirectory: Bool)
  }

  var directory: DataDirectory
  var cause: Cause
  /// Whether systemd has a unit for this node's agent.
  var hasService: Bool
  var isRoot: Bool

  /// The message, without full stops at the ends of its lines.
  var lines: [String] {
    switch cause {
    case .noPermission:
      return ["no right to read \(directory.path): run as root (sudo muster ...)"]
    case .busy(let pid):
      return [
        "muster is not running yet: its agent (process \(pid)) starts, stops or waits for this "
          + "machine's network, as its log says"
      ]
    case .stopped(let hasLog):
      let start = hasService ? "\(sudo)systemctl start muster" : muster("agent")
      let history = hasLog ? ["To see what its log holds: \(muster("status --at HEAD"))"] : []
      return ["muster is not running. Start it with: \(start)"] + history
    case .incomplete:
      return [
        "muster is not running: \(directory.path) has only some of the files of a node",
        "To see what it lacks: \(muster("doctor"))",
      ]
    case .fresh(let hasDirectory):
      return [
        "muster is not running: \(freshReason(hasDirectory: hasDirectory))",
        "To begin a new cluster: \(muster("init"))",
        hasService
          ? "To join a cluster: run muster add-node there, then here the muster join that it prints"
          : "To join a cluster with muster join, first start the agent: \(muster("agent"))",
      ]
    }
  }

  private var isDefault: Bool { directory.path == DataDirectory.defaultPath }
  private var sudo: String { isDefault && !isRoot ? "sudo " : "" }

  private func muster(_ words: String) -> String { "\(sudo)muster \(words)\(directory.option)" }

  /// Any path but the default may be mistyped, and a new cluster would begin there.
  private func freshReason(hasDirectory: Bool) -> String {
    if isDefault { return "this machine is not part of a cluster yet" }
    let path = directory.path
    return (hasDirectory ? "\(path) is no node's data directory" : "there is no directory \(path)")
      + ". See whether --data-dir (MUSTER_DATA_DIR) is right"
  }
}

extension AgentAbsence {
  /// Examines a data directory.
  init(in directory: DataDirectory) {
    self.init(
      directory: directory, cause: directory.absenceCause, hasService: directory.hasService,
      isRoot: geteuid() == 0)
  }
}

extension DataDirectory {
  /// Whether systemd has the package's unit, and that runs the agent of this directory.
  package var hasService: Bool {
    path == Self.defaultPath && exists("/run/systemd/system")
      && ["/etc", "/usr/local/lib", "/usr/lib", "/lib"].contains {
        exists("\($0)/systemd/system/muster.service")
      }
  }

  /// Whether the next step is `muster init` or `muster join`. False if this user cannot tell.
  package var isFresh: Bool {
    if case .fresh = absenceCause { true } else { false }
  }

  /// Ends a command that has nothing to work on before `muster init` or `muster join`.
  /// - Throws: `NotRunning` on a fresh machine.
  package func requireNode() throws(NotRunning) {
    if isFresh { throw NotRunning(directory: self) }
  }

  fileprivate var absenceCause: AgentAbsence.Cause {
    if access(nodeFile, F_OK) != 0, errno == EACCES { return .noPermission }
    if let pid = ProcFiles.process(holding: lock) { return .busy(pid: Int(pid)) }
    if exists(nodeFile) || hasUnfinishedChange {
      return .stopped(hasLog: exists(log + "/data.mdb"))
    }
    if hasContent(log) || exists(workerState) || exists(unfinishedRestore) { return .incomplete }
    // Without systemd, `muster init` leaves the first start to the operator.
    if managedPrograms != nil, !hasService { return .stopped(hasLog: false) }
    return .fresh(hasDirectory: exists(path))
  }
}
