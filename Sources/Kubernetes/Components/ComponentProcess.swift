// The process of a component. It outlives the agent: as a unit of systemd if that runs the agent,
// else as a process group of its own. No file names it. Its environment says whose it is and what
// it was started with, so the next agent finds it whenever the last one died.

import FoundationEssentials
import Glibc
import Membership
import NodeFiles
import Platform

/// A component that runs.
struct ComponentProcess: Sendable {
  let component: Component
  let pid: Int32
  /// As in `ComponentNode`.
  let scope: String
  /// Stands for its program, flags and files.
  let inputs: String
  fileprivate let startTime: UInt64?

  /// Returns how it ended; nil while it runs.
  func ending() -> String? {
    if let startTime, ProcFiles.startTime(of: pid) == startTime { return nil }
    var status: Int32 = 0
    // Only the parent learns the status.
    return switch waitpid(pid, &status, WNOHANG) {
    case pid: ChildProcess.ending(status)
    case 0 where ProcFiles.startTime(of: pid) == nil: nil  // Its last threads are ending.
    default: "ended"
    }
  }

  /// Ends it by force: at once, or after ten seconds in which it may end by itself.
  func stop(isOrderly: Bool = true) async {
    // A task of its own, since a cancelled one cannot sleep.
    await Task {
      for signal in isOrderly ? [SIGTERM, SIGKILL] : [SIGKILL] where ending() == nil {
        kill(-pid, signal)
        for _ in 0..<500 {
          guard ending() == nil else { return }
          try? await Task.sleep(for: .milliseconds(20))
        }
      }
    }.value
  }
}

/// Starts and finds the components of one data directory.
struct ComponentLauncher: Sendable {
  let directory: DataDirectory
  /// systemd ends all of the agent's children with it.
  private let usesSystemd = ServiceNotification.isRunBySystemd

  /// A log file of more bytes is emptied.
  private static let logLimit = 16 << 20

  init(_ directory: DataDirectory) { self.directory = directory.canonical }

  private func unit(_ component: Component) -> String { "muster-\(component.rawValue)" }
  /// Docker's containerd has the plain name in the journal.
  private func identifier(_ component: Component) -> String {
    component == .containerd ? unit(component) : component.rawValue
  }
  private func log(_ component: Component) -> String {
    "\(directory.components)/\(component.rawValue).log"
  }

  /// Returns the components that run.
  func running() -> [ComponentProcess] {
    guard let own = FileStatus(directory.path) else { return [] }
    return ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []).compactMap {
      guard let pid = Int32($0), FileStatus("/proc/\(pid)")?.owner == own.owner else { return nil }
      return pid > 1 && getpgid(pid) == pid ? marked(pid) : nil
    }
  }

  private static let variable = "STARTED_BY_MUSTER"

  /// Returns a process if its environment says that it is a component of this directory. Its
  /// children inherit the variable, which therefore begins with the process id.
  private func marked(_ pid: Int32) -> ComponentProcess? {
    let environment = (ProcFiles.text("/proc/\(pid)/environ") ?? "").split(separator: "\0")
    let mark = environment.first { $0.hasPrefix("\(Self.variable)=\(pid) ") }
    guard let parts = mark?.split(separator: " ", maxSplits: 4).map(String.init), parts.count == 5,
      parts[4] == directory.path, let component = Component(rawValue: parts[1])
    else { return nil }
    return ComponentProcess(
      component: component, pid: pid, scope: parts[2], inputs: parts[3],
      startTime: ProcFiles.startTime(of: pid))
  }

  /// Starts a component; returns nil if it has ended already.
  func start(_ plan: ComponentPlan, program: String, inputs: String) async throws
    -> ComponentProcess?
  {
    let (component, scope) = (plan.component, plan.node.scope)
    // With the agent's umask, the users of a pod could not read what the kubelet makes for it.
    let script = #"umask 022; export \#(Self.variable)="$$ $1"; shift; exec "$@""#
    let mark = "\(component.rawValue) \(scope) \(inputs) \(directory.path)"
    let command = ["/bin/sh", "-c", script, "sh", mark, program] + plan.flags.arguments
    let pid = try await usesSystemd ? startUnit(component, command) : spawn(component, command)
    guard pid > 1 else { return nil }
    // A task of its own, so that even a cancelled start ends with a process that can be found.
    return try await Task {
      for _ in 0..<200 {
        guard marked(pid) == nil, ProcFiles.startTime(of: pid) != nil else { break }
        try await Task.sleep(for: .milliseconds(10))
      }
      return ComponentProcess(
        component: component, pid: pid, scope: scope, inputs: inputs,
        startTime: ProcFiles.startTime(of: pid))
    }.value
  }

  private func startUnit(_ component: Component, _ command: [String]) async throws -> Int32 {
    let systemctl = ["/usr/bin/env", "systemctl"]
    // The last unit of this name may still be ending.
    _ = try? await ChildProcess.run(systemctl + ["stop", unit(component)])
    var name = unit(component)
    var properties = [
      // At a shutdown, the components stop while the datastore still serves.
      "After=muster.service", "Type=exec", "SyslogIdentifier=\(identifier(component))",
      "TimeoutStopSec=10", "LimitNOFILE=524288", "TasksMax=infinity", "OOMScoreAdjust=-900",
    ]
    // While the others start, it must answer its checks in time.
    if component == .apiserver { properties.append("CPUWeight=1000") }
    if component == .containerd {
      // The shims of the pods outlive it, and keep its unit's name in use.
      name += "-" + hex(Random.bytes(4))
      properties += ["KillMode=process", "Delegate=yes", "EnvironmentFile=-/etc/environment"]
    }
    try await ChildProcess.run(
      [
        "/usr/bin/env", "systemd-run", "--quiet", "--collect", "--unit", name,
        "--description", "\(component.rawValue), run by muster",
      ] + properties.map { "--property=\($0)" } + command.map { $0.replacing("$", with: "$$") })
    let query = ["show", "--property=MainPID", "--value", name]
    return Int32(try await ChildProcess.run(systemctl + query).last ?? "") ?? 0
  }

  private func spawn(_ component: Component, _ command: [String]) throws -> Int32 {
    rename(log(component), log(component) + ".1")
    var output = open(log(component), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    // A full disk must not keep it from starting.
    if output < 0 { output = open("/dev/null", O_WRONLY | O_CLOEXEC) }
    defer { close(output) }
    return try ChildProcess.spawn(command, output: output)
  }

  /// Returns the command that shows a component's output.
  func outputCommand(_ component: Component) -> String {
    guard usesSystemd else { return "tail \(shellQuoted(log(component)))" }
    return "journalctl -e\(component == .containerd ? "t" : "u") \(unit(component))"
  }

  /// Returns the end of a component's output.
  func lastLines(_ component: Component) async -> [String] {
    if usesSystemd {
      let journal = ["/usr/bin/env", "journalctl", "--quiet"]
      _ = try? await ChildProcess.run(journal + ["--sync"])
      let query = ["--output=cat", "--lines=5", "--identifier", identifier(component)]
      return (try? await ChildProcess.run(journal + query)) ?? []
    }
    let descriptor = open(log(component), O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return [] }
    defer { close(descriptor) }
    return ChildProcess.lastLines(of: descriptor)
  }

  /// Moves the content of a large log file to a second one.
  func rotateLog(_ component: Component) {
    let path = log(component)
    guard let size = FileStatus(path)?.size, size > Self.logLimit else { return }
    unlink(path + ".1")
    try? FileManager.default.copyItem(atPath: path, toPath: path + ".1")
    truncate(path, 0)
  }
}
