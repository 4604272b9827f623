// The process of a component. It outlives the agent: as a unit of systemd if that runs the agent,
// else as a process group of its own. No file names it. Its environment says whose it is and what
// it was started with, so the next agent finds it whenever the last one died.

import Basics
import FoundationEssentials
import Glibc
import Membership
import NodeKit
import Platform

/// Starts and finds the components of one data directory.
struct SystemLauncher: ComponentLauncher {
  let directory: DataDirectory
  /// systemd ends all of the agent's children with it.
  private let usesSystemd = ServiceNotification.isRunBySystemd

  /// A log file of more bytes is emptied.
  private static let logLimit = 16 << 20
  /// A process has ten seconds to end after a signal, and two to show its mark after its start.
  private static let endPolls = (count: 500, interval: Duration.milliseconds(20))
  private static let startPolls = (count: 200, interval: Duration.milliseconds(10))

  init(_ directory: DataDirectory) { self.directory = directory.canonical }

  private func log(_ component: Component) -> String {
    "\(directory.components)/\(component.rawValue).log"
  }

  func release(of program: String) async throws -> KubernetesRelease {
    guard (FileStatus(program, followingLinks: true)?.mode ?? 0) & 0o111 != 0 else {
      throw Failure("\(program) is not executable; run: chmod +x \(shellQuoted(program))")
    }
    let answer = try await LocalMachine.run([program, "--version"], .longTimeout)
    let lines = answer.split(separator: "\n")
    let releases = lines.compactMap { KubernetesRelease($0.trimmingPrefix("Kubernetes v")) }
    guard let release = releases.last else {
      throw Failure(
        "\(program) --version names no release of Kubernetes, but prints "
          + "\(quoted(String(answer.prefix(100)))). Put the official program there")
    }
    return release
  }

  func claimRuntime() throws { try OwnRuntime.claim(for: directory) }

  func linkRuntime() throws { if !UsualSocket.isSpokenFor { try UsualSocket().link() } }

  // MARK: Processes

  func running() throws -> [ComponentProcess] {
    guard let own = try PathReader.status(of: directory.path) else { return [] }
    return try ProcFiles.processes().compactMap { pid in
      if let status = FileStatus("/proc/\(pid)"), status.owner != own.owner { return nil }
      return pid > 1 && getpgid(pid) == pid ? try marked(pid) : nil
    }
  }

  private static let variable = "STARTED_BY_MUSTER"

  /// Returns a process if its environment says that it is a component of this directory. Its
  /// children inherit the variable, which therefore begins with the process id.
  private func marked(_ pid: Int32) throws -> ComponentProcess? {
    let environment = try (ProcFiles.read("/proc/\(pid)/environ") ?? "").split(separator: "\0")
    let mark = environment.first { $0.hasPrefix("\(Self.variable)=\(pid) ") }
    guard let parts = mark?.split(separator: " ", maxSplits: 4).map(String.init), parts.count == 5,
      parts[4] == directory.path, let component = Component(rawValue: parts[1])
    else { return nil }
    return ComponentProcess(
      component: component, pid: pid, scope: parts[2], inputs: ComponentInputs(word: parts[3]),
      startTime: try ProcFiles.startTime(of: pid))
  }

  func start(_ plan: ComponentPlan, program: String, inputs: ComponentInputs) async throws
    -> ComponentProcess?
  {
    let component = plan.component
    let scope = plan.node.scope
    // With the agent's umask, the users of a pod could not read what the kubelet makes for it.
    let script = #"umask 022; export \#(Self.variable)="$$ $1"; shift; exec "$@""#
    let mark = "\(component.rawValue) \(scope) \(inputs.word) \(directory.path)"
    var variables = plan.environment.map { "export \($0); " }.joined()
    if component == .containerd {
      // As in MicroK8s, a shell reads it: people's files have `ulimit` and `PATH=$PATH:...`.
      let file = shellQuoted("\(directory.path)/args/containerd-env")
      variables = "if [ -e \(file) ]; then set -a; . \(file); set +a; fi; " + variables
    }
    let command = ["/bin/sh", "-c", variables + script, "sh", mark, program] + plan.flags.arguments
    if usesSystemd, component == .kubelet { try await ShutdownUnit.start(for: directory) }
    let pid =
      try await usesSystemd ? ComponentUnit(component).start(command) : spawn(component, command)
    guard pid > 1 else { return nil }
    // A task of its own, so that even a cancelled start ends with a process that can be found.
    return try await Task {
      do {
        for _ in 0..<Self.startPolls.count {
          guard try marked(pid) == nil, try ProcFiles.startTime(of: pid) != nil else { break }
          try await Task.sleep(for: Self.startPolls.interval)
        }
        return ComponentProcess(
          component: component, pid: pid, scope: scope, inputs: inputs,
          startTime: try ProcFiles.startTime(of: pid))
      } catch {
        // The supervisor does not learn of this process, and will start another.
        kill(-pid, SIGKILL)
        throw error
      }
    }.value
  }

  private func spawn(_ component: Component, _ command: [String]) throws -> Int32 {
    rename(log(component), log(component) + ".1")
    var output = open(log(component), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    // A full disk must not keep it from starting.
    if output < 0 { output = open("/dev/null", O_WRONLY | O_CLOEXEC) }
    defer { close(output) }
    return try ChildProcess.spawn(command, output: output)
  }

  func ending(of process: ComponentProcess) -> String? {
    let pid = process.pid
    let startTime: UInt64?
    do { startTime = try ProcFiles.startTime(of: pid) } catch {
      // It counts as running until /proc says otherwise, so that no second copy starts.
      return nil
    }
    if startTime != nil, startTime == process.startTime { return nil }
    var status: Int32 = 0
    // Only the parent learns the status.
    return switch waitpid(pid, &status, WNOHANG) {
    case pid: ChildProcess.ending(status)
    case 0 where startTime == nil: nil  // Its last threads are ending.
    default: "ended"
    }
  }

  func stop(_ process: ComponentProcess, isOrderly: Bool) async {
    let signals = isOrderly ? [SIGTERM, SIGKILL] : [SIGKILL]
    // A task of its own, since a cancelled one cannot sleep.
    await Task {
      for signal in signals where ending(of: process) == nil {
        kill(-process.pid, signal)
        for _ in 0..<Self.endPolls.count {
          guard ending(of: process) == nil else { return }
          try? await Task.sleep(for: Self.endPolls.interval)
        }
      }
    }.value
  }

  // MARK: Output

  func outputCommand(_ component: Component) -> String {
    guard usesSystemd else { return "tail \(shellQuoted(log(component)))" }
    return ComponentUnit(component).outputCommand
  }

  func lastLines(_ component: Component) async -> [String] {
    if usesSystemd { return await ComponentUnit(component).lastLines() }
    let descriptor = open(log(component), O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return [] }
    defer { close(descriptor) }
    return ChildProcess.lastLines(of: descriptor)
  }

  func rotateLog(_ component: Component) {
    let path = log(component)
    guard let size = FileStatus(path)?.size, size > Self.logLimit else { return }
    unlink(path + ".1")
    // The file is emptied even if the disk has no room for the copy.
    try? FileManager.default.copyItem(atPath: path, toPath: path + ".1")
    truncate(path, 0)
  }
}
