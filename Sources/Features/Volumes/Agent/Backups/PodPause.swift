// A paused pod leaves its files as a power cut would, with all that it has written. A database
// recovers from that, but not from a copy whose parts are of different moments.

import Basics
import Glibc
import Membership
import Platform

/// Pauses the pods that use volumes, through their cgroups. It needs no runtime and no API server.
package struct PodPause: Sendable {
  /// The cgroup of one pod, in version 1 or 2.
  private struct Freezer {
    let directory: String
    let isVersion2: Bool

    var control: String { directory + (isVersion2 ? "/cgroup.freeze" : "/freezer.state") }
    var thawWord: String { isVersion2 ? "0" : "THAWED" }

    func isFrozen() async throws -> Bool {
      let state = try await LocalMachine.text(
        of: isVersion2 ? directory + "/cgroup.events" : control)
      return (state ?? "").split(separator: "\n").contains(isVersion2 ? "frozen 1" : "FROZEN")
    }

    func freeze() async throws { try await write(isVersion2 ? "1" : "FROZEN") }
    func thaw() async throws { try await write(thawWord) }

    private func write(_ word: String) async throws {
      try await LocalMachine.change(control) { control in
        let descriptor = open(control, O_WRONLY | O_TRUNC | O_CLOEXEC)
        // The pod has ended.
        if descriptor < 0, errno == ENOENT { return }
        defer { if descriptor >= 0 { close(descriptor) } }
        guard descriptor >= 0, FileSystem.write(Array((word + "\n").utf8), to: descriptor) else {
          throw Failure.system("write", control)
        }
      }
    }
  }

  /// No pod is paused for longer.
  static let limit = Duration.seconds(10)

  var mountTable = "/proc/self/mounts"
  var cgroups = "/sys/fs/cgroup"
  var limit = Self.limit

  package init() {}

  /// Returns the volumes that each pod has mounted, by the pods' UIDs.
  func mounts() async throws -> [String: Set<String>] {
    guard let table = try await LocalMachine.text(of: mountTable) else {
      throw Failure("\(mountTable) is missing")
    }
    let lines = table.split(separator: "\n")
    let points = lines.compactMap { $0.split(separator: " ").dropFirst().first }
    return points.reduce(into: [:]) { pods, point in
      let parts = point.split(separator: "/").suffix(4).map(String.init)
      guard parts.dropFirst().dropLast() == ["volumes", "kubernetes.io~local-volume"] else {
        return
      }
      pods[parts[0], default: []].insert(parts[3])
    }
  }

  /// Returns the UIDs of the pods that have mounted one of some volumes.
  package func users(of volumes: [String]) async throws -> Set<String> {
    Set(try await mounts().filter { !$0.value.isDisjoint(with: volumes) }.keys)
  }

  /// Runs `body` while some pods are paused.
  /// - Parameter body: gets the time that is left.
  /// - Throws: also if a pod has run meanwhile.
  func whilePaused(_ pods: Set<String>, _ body: (Duration) async throws -> Void) async throws {
    let freezers = try await LocalMachine.read(cgroups) { try Self.freezers(of: pods, in: $0) }
    guard !freezers.isEmpty else { return try await body(ProgramOptions.longest) }
    // The watchdog is only for the case that this process does not get to thaw them.
    let deadline = Deadline(after: limit - limit / 20)
    let stopWatchdog = try await startWatchdog(for: freezers)
    var failure: (any Error)?
    do {
      try await freeze(freezers, until: deadline)
      try await body(deadline.remaining)
      guard try await running(among: freezers).isEmpty else {
        throw Failure("a pod went on during the copy")
      }
    } catch {
      failure = error
    }
    try await uncancelled {
      // If this fails, the watchdog stays.
      for freezer in freezers { try await freezer.thaw() }
      try await stopWatchdog()
    }
    if let failure { throw failure }
  }

  private func freeze(_ freezers: [Freezer], until deadline: Deadline) async throws {
    while case let running = try await running(among: freezers), !running.isEmpty {
      guard deadline.remaining > limit / 2 else { throw Failure("a pod cannot be paused") }
      for freezer in running { try await freezer.freeze() }
      try await Task.sleep(for: .milliseconds(2))
    }
  }

  private func running(among freezers: [Freezer]) async throws -> [Freezer] {
    var running: [Freezer] = []
    for freezer in freezers where try await !freezer.isFrozen() { running.append(freezer) }
    return running
  }

  /// A pod without a cgroup has no processes.
  private static func freezers(of pods: Set<String>, in cgroups: String) throws -> [Freezer] {
    guard !pods.isEmpty else { return [] }
    let isVersion2 = try PathReader.exists(cgroups + "/cgroup.controllers")
    func groups(in directory: String) throws -> [String] {
      try PathReader.names(in: directory).map { "\(directory)/\($0)" }.filter {
        try PathReader.status(of: $0)?.kind == .directory
      }
    }
    func name(_ path: String) -> String { String(path.split(separator: "/").last ?? "") }
    // The kubelet's option cgroup-root puts them one level deeper.
    let top = try groups(in: isVersion2 ? cgroups : cgroups + "/freezer")
    let roots = try (top + top.flatMap(groups)).filter {
      name($0) == "kubepods" || name($0).hasSuffix("kubepods.slice")
    }
    guard !roots.isEmpty else { throw Failure("the pods have no cgroups of their own") }
    let classes = try roots.flatMap(groups)
    return try (classes + classes.flatMap(groups)).filter { path in
      // systemd's names have underscores in place of hyphens.
      let plain = name(path).replacing("_", with: "-").replacing(".slice", with: "")
      return pods.contains { plain.hasSuffix("pod\($0)") }
    }.map { Freezer(directory: $0, isVersion2: isVersion2) }
  }

  /// Starts a process that thaws the pods at the limit. It has a unit of its own, which outlasts
  /// whatever ends the agent's.
  /// - Returns: what ends it.
  private func startWatchdog(for freezers: [Freezer]) async throws
    -> @Sendable () async throws -> Void
  {
    let thaws = freezers.map { "echo \($0.thawWord) >\(shellQuoted($0.control))" }
    let seconds = Double(limit.nanoseconds) / 1e9
    let shell = ["/bin/sh", "-c", (["sleep \(seconds)"] + thaws).joined(separator: "; ")]
    guard ServiceNotification.isRunBySystemd else { return try await startChild(shell) }
    let unit = "muster-thaw-\(hex(Random.bytes(4)))"
    try await LocalMachine.run(
      [
        "systemd-run", "--quiet", "--collect", "--unit", unit, "--property=Type=exec",
        "--property=OOMScoreAdjust=-1000", "--description=thaws pods after a backup's copy",
      ] + shell)
    // That fails if the unit has ended by itself.
    return { _ = try await LocalMachine.attempt(["systemctl", "stop", unit]) }
  }

  /// Returns once a program runs, with what ends it.
  private func startChild(_ words: [String]) async throws -> @Sendable () async throws -> Void {
    let (starts, feed) = AsyncStream<Void>.makeStream()
    var options = ProgramOptions(limit: limit * 2)
    options.onStart = { _ in feed.yield() }
    let child = Task { [options] in
      defer { feed.finish() }
      return await LocalMachine.outcome(of: words, options)
    }
    for await _ in starts {
      return {
        child.cancel()
        _ = await child.value
      }
    }
    child.cancel()
    throw await child.value.failure(of: words[0])
  }
}
