import Basics
import Fakes
import Membership
import Platform
import Testing

@testable import Kubernetes
@testable import NodeKit

@Suite struct RuntimePlaceTests {
  /// Gives containerd a directory, or takes it away, with a flag or with a drop-in.
  private func move(to root: String?, byDropIn: Bool, _ bench: SupervisorBench) throws {
    guard byDropIn else {
      return try bench.writeFlags(root.map { "--root=\($0)" } ?? "", of: .containerd)
    }
    let directory = bench.node.directory
    let text = "version = 2\n" + (root.map { "root = '\($0)' # SSD\n" } ?? "") + "[a]\nroot = '/a'"
    try directory.write(Array(text.utf8), to: RuntimePlaces.dropIns(in: directory) + "/a.toml")
  }

  private func settle(_ bench: SupervisorBench) async throws {
    bench.node.hasManagedPrograms = true
    bench.machine.sockets.replace(by: [OwnRuntime.socket])
    try await bench.begin()
    try await bench.clock.pass { await bench.row(.kubelet)?.state == .ready }
    try await bench.clock.pass(seconds: 30)
  }

  /// Returns the refusal of a restart, after which containerd has to run.
  private func restart(_ bench: SupervisorBench) async -> String {
    let words = await failure { try await bench.change(.restart(components: ["containerd"])) }
    #expect(bench.machine.runs(.containerd))
    return words
  }

  /// Changes the records while no agent runs.
  private func restartAgent(_ bench: SupervisorBench, after edit: (inout ComponentRecords) -> Void)
    async throws
  {
    await bench.supervisor.end()
    var records = try ComponentRecords.load(bench.node.directory)
    edit(&records)
    try records.save(bench.node.directory)
    try await bench.begin()
  }

  @Test("containerd gets no other directory", arguments: [false, true])
  func refused(byDropIn: Bool) async throws {
    try await SupervisorBench.run { bench in
      try await settle(bench)
      try move(to: "/ssd", byDropIn: byDropIn, bench)
      #expect(await restart(bench).contains("root cannot be followed"))
      try move(to: nil, byDropIn: byDropIn, bench)
      try await bench.change(.restart(components: ["containerd"]))
    }
  }

  @Test("A directory in use stays, until the pods have ended", arguments: [false, true])
  func kept(byDropIn: Bool) async throws {
    try await SupervisorBench.run { bench in
      try await settle(bench)
      try move(to: "/ssd", byDropIn: byDropIn, bench)
      // As 0.7.0 leaves them.
      try await restartAgent(bench) {
        $0.dropInPlaces = nil
        $0.provenFlags[.containerd] = byDropIn ? [:] : ["root": "/ssd"]
      }
      try await bench.change(.restart(components: ["containerd"]))

      try move(to: "/other", byDropIn: byDropIn, bench)
      #expect(await restart(bench).contains("root cannot be followed"))
      try move(to: nil, byDropIn: byDropIn, bench)
      #expect(await restart(bench).contains("muster stop && muster start"))
      // As `muster stop` leaves them.
      try await restartAgent(bench) {
        $0.isStopped = true
        $0.hasNoPods = true
      }
      try await bench.change(.start)
      try await bench.change(.restart(components: ["containerd"]))
    }
  }
}
