// Programs that print notices, wait for a share, or do not die.

import Basics
import Foundation
import Membership
import NodeKit
import Platform
import Testing
import VolumesFeature

@Suite(.timeLimit(.minutes(5))) final class LocalMachineTests: Sendable {
  private let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString

  init() throws { try DataDirectory(base).makeDirectory(base + "/share") }
  deinit { try? FileManager.default.removeItem(atPath: base) }

  /// Waits until a child has written a line with ids of processes into the file `ready`.
  private func readyProcesses() async throws -> [Int32] {
    while try PathReader.text(of: base + "/ready")?.hasSuffix("\n") != true {
      try await Task.sleep(for: .milliseconds(20))
    }
    let line = try #require(try PathReader.text(of: base + "/ready"))
    return line.split(whereSeparator: \.isWhitespace).compactMap { Int32($0) }
  }

  @Test("Standard error is no part of an answer, but explains a failure")
  func streams() async throws {
    let script = "echo 42; echo notice >&2"
    #expect(try await LocalMachine.run(["sh", "-c", script]) == "42\n")
    let failure = await #expect(throws: Failure.self) {
      try await LocalMachine.run(["sh", "-c", script + "; false"])
    }
    #expect(failure?.message == "sh: notice")
  }

  @Test("A child that outlasts SIGKILL does not hold up its caller, and is reaped later")
  func undying() async throws {
    // A parent learns of a traced child's death only once the tracer lets go.
    let script = """
      import ctypes, os, time
      libc, child = ctypes.CDLL(None), os.getpid()
      PR_SET_PTRACER, PTRACE_SEIZE = 0x59616d61, 0x4206
      libc.prctl(PR_SET_PTRACER, ctypes.c_long(child), None, None, None)
      if os.fork() == 0:
          os.setsid()
          libc.ptrace(PTRACE_SEIZE, child, None, None)
          with open("\(base)/ready", "w") as file: print(child, os.getpid(), file=file)
      time.sleep(240)
      """
    let call = Task { try await LocalMachine.run(["python3", "-c", script], .longTimeout) }
    let processes = try await readyProcesses()
    let child = processes[0]
    let tracer = processes[1]
    call.cancel()
    await #expect(throws: CancellationError.self) { try await call.value }
    #expect(FileStatus("/proc/\(child)") != nil)
    kill(tracer, SIGKILL)
    while FileStatus("/proc/\(child)") != nil { try await Task.sleep(for: .milliseconds(20)) }
  }

  @Test("A program that is missing, late or endless fails, and says which it is")
  func endings() async {
    #expect(
      await LocalMachine.outcome(of: ["no-such-program"], .longTimeout).ending == .unstarted(ENOENT)
    )
    #expect(
      await LocalMachine.outcome(of: ["sleep", "600"], .init(limit: .zero)).ending == .timedOut)
    #expect(await LocalMachine.outcome(of: ["yes"], .longTimeout).ending == .flooded)
  }

  @Test("Paths that hang hold up no other call, and each keeps only one thread")
  func hangingPaths() async throws {
    let gate = DispatchSemaphore(value: 0)
    let threads = VersionSignal()
    defer { for _ in 0..<128 { gate.signal() } }
    for _ in 1...2 {
      for number in 1...64 {
        await #expect(throws: Failure.self) {
          try await LocalMachine.read("\(self.base)/\(number)", within: .zero) { _ in
            threads.raise()
            gate.wait()
          }
        }
      }
      try await threads.wait { threads.version >= 64 }
    }
    #expect(try await LocalMachine.names(in: base) == ["share"])
    #expect(threads.version == 64)
  }

  @Test("A path at the target that cannot be read is not taken for a missing one")
  func sharedDirectory() async throws {
    symlink("loop", base + "/loop")
    #expect(try await ResticRepository.targetHas(base + "/share/.") == true)
    #expect(try await ResticRepository.targetHas(base + "/share/config") == false)
    await #expect(throws: Failure.self) {
      try await ResticRepository.targetHas(self.base + "/loop/config")
    }
  }

  @Test(
    "A share without its server counts as a target that is away",
    .enabled(if: geteuid() == 0 && access("/dev/fuse", W_OK) == 0, "needs root and /dev/fuse"))
  func hangingShare() async throws {
    let script = """
      exec 9<>/dev/fuse
      mount -i -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0 share \(base)/share
      echo $$ >\(base)/ready; exec sleep 240
      """
    async let _ = LocalMachine.run(["unshare", "--mount", "sh", "-c", script], .longTimeout)
    let path = "/proc/\(try await readyProcesses()[0])/root\(base)/share/config"
    let failure = await #expect(throws: Failure.self) {
      try await LocalMachine.read(path, within: .seconds(1)) { try PathReader.exists($0) }
    }
    #expect(failure?.exitCode == .unreachable && failure?.message.contains("in time") == true)
  }
}
