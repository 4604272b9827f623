import Foundation
import Membership
import Synchronization
import TestSupport
import Testing

@testable import NodeKit
@testable import Platform

/// A scratch directory as a data directory with hooks.
extension ScratchDirectory {
  var directory: DataDirectory { DataDirectory(path) }
  private var files: FileManager { .default }

  func createDirectory(_ path: String, mode: Int = 0o700) throws {
    try files.createDirectory(
      atPath: directory.path + "/" + path, withIntermediateDirectories: true,
      attributes: [.posixPermissions: 0o700])
    try chmod(path, mode)
  }

  func write(_ text: String, _ path: String, mode: Int = 0o600) throws {
    try createDirectory((path as NSString).deletingLastPathComponent)
    try text.write(toFile: directory.path + "/" + path, atomically: true, encoding: .utf8)
    try chmod(path, mode)
  }

  func chmod(_ path: String, _ mode: Int) throws {
    try files.setAttributes([.posixPermissions: mode], ofItemAtPath: directory.path + "/" + path)
  }

  func addHook(_ name: String, _ text: String, mode: Int = 0o700) throws {
    try write("#!/bin/sh\n" + text + "\n", "hooks.d/" + name, mode: mode)
  }

  func link(_ path: String, to target: String) throws {
    try files.createSymbolicLink(
      atPath: directory.path + "/" + path, withDestinationPath: target)
  }

  /// Runs a shell script as a hook.
  func run(
    _ text: String, input: String = "", limit: Duration = .seconds(120),
    began: @escaping @Sendable (Int32) -> Void = { _ in },
    mustStop: @escaping @Sendable () -> Bool = { false }
  ) async throws -> HookProcess.HookResult {
    try addHook("run", text)
    return await HookProcess(
      program: directory.hooks + "/run", environment: ["PATH=/usr/bin:/bin", "MUSTER_HOOK=joined"],
      input: Array(input.utf8), limit: limit
    ).run(onStart: began, mustStop: mustStop)
  }
}

@Suite("A hook's process")
struct HookProcessTests {
  private func text(_ outcome: HookProcess.HookResult) -> String {
    String(decoding: outcome.output, as: UTF8.self)
  }

  @Test("It gets its input and environment; the exit code and both output streams are returned")
  func plain() async throws {
    let scratch = try ScratchDirectory()
    let outcome = try await scratch.run(
      "cat; echo $MUSTER_HOOK; pwd; echo wrong >&2; exit 7", input: "{\"a\":1}\n")
    #expect(outcome.end == .exit(7))
    #expect(text(outcome) == "{\"a\":1}\njoined\n/\nwrong\n")
  }

  @Test("It can ignore even a large input, and can end by a signal")
  func unread() async throws {
    let scratch = try ScratchDirectory()
    let outcome = try await scratch.run("kill -9 $$", input: String(repeating: "x", count: 4 << 20))
    #expect(outcome.end == .signal(9))
  }

  @Test("It inherits none of the agent's descriptors, and no signal is blocked or ignored")
  func clean() async throws {
    let scratch = try ScratchDirectory()
    signal(SIGPIPE, SIG_IGN)
    let outcome = try await scratch.run(
      "ls /proc/self/fd | tr '\\n' ' '; grep -E 'SigBlk|SigIgn' /proc/self/status")
    // Descriptor 3 belongs to `ls` itself.
    #expect(text(outcome).hasPrefix("0 1 2 3 "), "\(text(outcome))")
    let masks = text(outcome).split(separator: "\n").compactMap { $0.split(separator: "\t").last }
    // The C library reserves the signals 32 and 33.
    let signals = masks.suffix(2).compactMap { UInt64($0, radix: 16) }.map { $0 & 0x7fff_ffff }
    #expect(signals == [0, 0], "\(masks)")
  }

  @Test("After the time limit it is killed with its children, even if it ignores SIGTERM")
  func timeout() async throws {
    let scratch = try ScratchDirectory()
    let outcome = try await scratch.run(
      "trap '' TERM; sleep 600 & echo $!; wait; sleep 600", limit: .seconds(3))
    #expect(outcome.end == .timedOut)
    let child = try #require(Int32(text(outcome).split(separator: "\n").first ?? ""))
    try await eventually { kill(child, 0) != 0 || isZombie(child) }
  }

  private func isZombie(_ pid: Int32) -> Bool {
    (try? String(contentsOfFile: "/proc/\(pid)/stat", encoding: .utf8))?.contains(") Z ") ?? true
  }

  private func eventually(_ condition: () -> Bool) async throws {
    for _ in 0..<1000 {
      if condition() { return }
      try await Task.sleep(for: .milliseconds(20))
    }
    Issue.record("the condition did not become true")
  }

  @Test("A background child that keeps the output open delays nothing, and continues to run")
  func background() async throws {
    let scratch = try ScratchDirectory()
    let outcome = try await scratch.run("sleep 600 & echo $!")
    #expect(outcome.end == .exit(0))
    let child = try #require(Int32(text(outcome).split(separator: "\n").first ?? ""))
    #expect(kill(child, SIGKILL) == 0)
  }

  @Test("Only the last 64 KiB of its output are kept")
  func megabytes() async throws {
    let scratch = try ScratchDirectory()
    let outcome = try await scratch.run(
      "head -c 20000000 /dev/zero | tr '\\0' x; echo; echo last words")
    #expect(outcome.end == .exit(0))
    #expect(outcome.output.count == HookProcess.outputLimit)
    #expect(text(outcome).hasSuffix("x\nlast words\n"))
    #expect(HookRunner.lastLines(of: outcome.output).last == "last words")
    #expect(HookRunner.lastLines(of: outcome.output).allSatisfy { $0.count <= 400 })
  }

  @Test("The time limit also ends a hook that never stops printing")
  func endless() async throws {
    let scratch = try ScratchDirectory()
    let outcome = try await scratch.run("exec yes", limit: .seconds(2))
    #expect(outcome.end == .timedOut)
    #expect(outcome.output.count == HookProcess.outputLimit)
  }

  @Test("A program that is open for writing is waited for, but not for ever")
  func beingWritten() async throws {
    let scratch = try ScratchDirectory()
    try scratch.addHook("run", "true")
    let hook = HookProcess(
      program: scratch.directory.hooks + "/run", environment: [], input: [], limit: .seconds(120))
    let writer = open(scratch.directory.hooks + "/run", O_WRONLY | O_CLOEXEC)
    let start = ContinuousClock.now
    let refused = await hook.run(onStart: { _ in }, mustStop: { false })
    #expect(refused.end == .unstarted("cannot start it: Text file busy"))
    #expect(ContinuousClock.now - start >= .seconds(2))
    close(writer)
    #expect(await hook.run(onStart: { _ in }, mustStop: { false }).end == .exit(0))
  }

  @Test("A stopping agent ends it; a missing file and a file that is no program differ")
  func otherEnds() async throws {
    let scratch = try ScratchDirectory()
    #expect(try await scratch.run("sleep 600", mustStop: { true }).end == .stopped)
    try scratch.write("no first line", "hooks.d/text", mode: 0o700)
    func end(_ name: String) async -> HookProcess.Termination {
      await HookProcess(
        program: scratch.directory.hooks + "/" + name, environment: [], input: [],
        limit: .seconds(1100)
      ).run(onStart: { _ in }, mustStop: { false }).end
    }
    #expect(await end("nothing") == .vanished)
    guard case .unstarted(let why) = await end("text") else {
      Issue.record("a text file was run")
      return
    }
    #expect(why.contains("#!"))
  }

  @Test("A hook that outlived its agent is identified by its start time and killed with its group")
  func orphan() async throws {
    let scratch = try ScratchDirectory()
    let child = Mutex<HookChild?>(nil)
    async let outcome = scratch.run(
      "sleep 600", limit: .seconds(1100), began: { pid in child.withLock { $0 = HookChild(pid) } })
    try await eventually { child.withLock { $0 } != nil }
    var other = try #require(child.withLock { $0 })
    let own = other
    other.start += 1
    await other.terminate()
    #expect(kill(own.pid, 0) == 0, "a process with another start time was killed")
    await own.terminate()
    #expect(try await outcome.end == .signal(15))
  }

  @Test("Lines for the log hold no control characters")
  func lines() {
    #expect(HookRunner.lastLines(of: Array("a\u{1b}[1mb\rc\n\nd".utf8)) == ["a [1mb c", "d"])
  }
}

@Suite("The directory of hooks")
struct HookDirectoryTests {
  @Test("Programs run in the order of their names; disabled and hidden files do not run")
  func order() throws {
    let scratch = try ScratchDirectory()
    for name in ["9-z", "10-b", "B", "a.sh", ".hidden", "copy~"] { try scratch.addHook(name, "") }
    try scratch.addHook("README", "", mode: 0o600)
    try scratch.createDirectory("hooks.d/folder")
    try scratch.write("#!/bin/sh\n", "elsewhere", mode: 0o700)
    try scratch.link("hooks.d/5-link", to: scratch.directory.path + "/elsewhere")
    try scratch.link("hooks.d/6-nowhere", to: "/nowhere")
    let hooks = HookDirectory(scratch.directory)
    #expect(hooks.refusal == nil)
    #expect(hooks.programs.map(\.name) == ["10-b", "5-link", "9-z", "B", "a.sh"])
    #expect(hooks.programs.allSatisfy { $0.refusal == nil })
    #expect(hooks.disabled == ["README"])
  }

  @Test("Incidents have programs of their own, which both directories must protect")
  func incidents() throws {
    let scratch = try ScratchDirectory()
    try scratch.addHook("10-old", "")
    #expect(!HookDirectory.existsForIncidents(scratch.directory))
    try scratch.addHook("incident.d/10-new", "")
    #expect(HookDirectory(scratch.directory).programs.map(\.name) == ["10-old"])
    #expect(HookDirectory(incidentsOf: scratch.directory).programs.map(\.name) == ["10-new"])
    try scratch.chmod("hooks.d", 0o770)
    let open = HookDirectory(incidentsOf: scratch.directory)
    #expect(open.programs.isEmpty && open.refusal != nil)
  }

  @Test(
    "A program, the target of a link or the directory is refused if other users can write to it")
  func writable() throws {
    let scratch = try ScratchDirectory()
    try scratch.addHook("1-group", "", mode: 0o770)
    try scratch.addHook("2-all", "", mode: 0o702)
    try scratch.write("#!/bin/sh\n", "elsewhere", mode: 0o722)
    try scratch.link("hooks.d/3-link", to: scratch.directory.path + "/elsewhere")
    try scratch.addHook("4-good", "", mode: 0o755)
    let programs = HookDirectory(scratch.directory).programs
    #expect(programs.map { $0.refusal != nil } == [true, true, true, false])
    #expect(programs[0].refusal?.contains("chmod go-w \(scratch.directory.hooks)/1-group") == true)
    try scratch.chmod("hooks.d", 0o770)
    let open = HookDirectory(scratch.directory)
    #expect(open.programs.isEmpty && open.refusal?.contains("chmod go-w") == true)
  }

  @Test("A program of another user is refused", .enabled(if: getuid() == 0, "needs root"))
  func foreign() throws {
    let scratch = try ScratchDirectory()
    try scratch.addHook("1-theirs", "")
    chown(scratch.directory.hooks + "/1-theirs", 65534, 65534)
    let programs = HookDirectory(scratch.directory).programs
    #expect(programs[0].refusal?.contains("belongs to uid 65534") == true)
  }

  @Test("Without the directory there are no hooks, and a link in its place is refused")
  func links() throws {
    let scratch = try ScratchDirectory()
    #expect(HookDirectory(scratch.directory).programs.isEmpty)
    #expect(HookDirectory(scratch.directory).refusal == nil)
    try scratch.createDirectory("other")
    try scratch.link("hooks.d", to: scratch.directory.path + "/other")
    #expect(HookDirectory(scratch.directory).refusal?.contains("not a directory") == true)
  }
}

@Suite("The progress of hooks")
struct HookLedgerTests {
  private func trigger(_ hook: HookName, _ cluster: String, _ index: UInt64?) -> HookTrigger {
    HookTrigger(
      hook: hook, index: index, cluster: cluster, about: ["n1"], isAboutSelf: true, input: "{}\n")
  }

  @Test("It is saved and loaded unchanged, and a damaged file is an error")
  func kept() throws {
    let scratch = try ScratchDirectory()
    try scratch.createDirectory("hooks.d")
    var ledger = HookLedger(cluster: "a", handled: 7)
    ledger.add(trigger(.left, "b", 5))
    ledger.child = HookChild(getpid())
    try ledger.save(scratch.directory)
    #expect(try HookLedger.load(scratch.directory) == ledger)
    try scratch.write("{", "hooks.json")
    #expect(throws: Failure.self) { try HookLedger.load(scratch.directory) }
  }

  @Test("No change of the node replaces or skips a ledger that cannot be read")
  func unreadable() throws {
    let scratch = try ScratchDirectory()
    let directory = scratch.directory
    try scratch.createDirectory("hooks.d")
    try scratch.write("{", "hooks.json")
    #expect(throws: Failure.self) { try HookLedger.startCluster("a", after: 0, directory) }
    #expect(throws: Failure.self) { try HookLedger.changeRole(after: 0, directory) }
    #expect(try directory.read(directory.hookLedger) == Array("{".utf8))
  }

  @Test("It starts anew in a new cluster, but keeps the triggers about this node")
  func entered() throws {
    let scratch = try ScratchDirectory()
    // Without hooks there is no file.
    try HookLedger.startCluster("a", after: 0, scratch.directory)
    #expect(try HookLedger.load(scratch.directory) == nil)
    try scratch.createDirectory("hooks.d")
    try HookLedger.startCluster("a", after: 0, scratch.directory)
    var ledger = try #require(try HookLedger.load(scratch.directory))
    ledger.handled = 9
    ledger.add(trigger(.left, "a", 9))
    ledger.add(trigger(.left, "a", 9))
    ledger.add(trigger(.quorumLost, "a", 9))
    ledger.done = ["left@a/9 10-a", "joined@a/9 10-a"]
    try ledger.save(scratch.directory)
    for _ in 0..<2 {
      try HookLedger.startCluster(
        "b", after: 4, adding: trigger(.joined, "b", 5), scratch.directory)
      let next = try #require(try HookLedger.load(scratch.directory))
      #expect(next.handled == 4 && next.cluster == "b")
      #expect(next.beside.map(\.hook) == [.left, .joined])
      #expect(next.done == ["left@a/9 10-a"])
    }
  }

  @Test("A new quorum trigger replaces the previous one")
  func quorum() {
    var ledger = HookLedger(cluster: "a", handled: 1)
    ledger.add(trigger(.quorumLost, "a", 3))
    ledger.done = ["quorum-lost@a/3 10-a", "joined@a/2 10-a"]
    ledger.add(trigger(.quorumBack, "a", 3))
    #expect(ledger.beside.map(\.hook) == [.quorumBack])
    #expect(ledger.done == ["joined@a/2 10-a"])
  }

  @Test("The delay between attempts doubles, up to five minutes")
  func pauses() {
    #expect(
      [1, 2, 3, 4].map { HookFailure.retryDelay(after: $0) } == [1, 2, 4, 8].map { .seconds($0) })
    #expect(HookFailure.retryDelay(after: 100) == .seconds(300))
    #expect(HookFailure.retryDelay(after: 0) == .seconds(1))
  }
}
