import Basics
import Foundation
import Membership
import NodeKit
import Projections
import Testing

@testable import Kubernetes
@testable import Platform

@Suite("Current and old programs")
struct ProgramAgeTests {
  @Test("No companion gets older by an upgrade")
  func candidates() {
    func versions(after running: Substring) -> [String] {
      Companion.runc.candidates(after: ProgramVersion(running))
        .map(\.description)
    }
    #expect(versions(after: "") == ["1.4.5", "1.4.4", "1.4.3", "1.4.1"])
    #expect(versions(after: "1.4.2") == ["1.4.5", "1.4.4", "1.4.3"])
    #expect(versions(after: "1.10.0") == ["1.10.0"])
    // A mirror for an earlier release of muster has only one of the later entries.
    #expect(
      Companion.containerd.versions.map(\.description) == ["2.3.9", "2.3.7", "2.3.6", "2.2.7"])
  }

  @Test("The end of a release's support is told before and after it")
  func support() throws {
    let newYear = Timestamp(milliseconds: 1_798_761_600_000)
    let sentences = try ["1.31.0", "1.34.3", "1.36.2", "1.40.0"].map {
      ReleaseSupport(try #require(KubernetesRelease($0))).sentence(at: newYear)
    }
    #expect(
      sentences == [
        "Kubernetes 1.31 gets no more fixes", "Kubernetes 1.34 gets no more fixes since 2026-10-27",
        "Kubernetes 1.36 gets fixes until 2027-06-28", nil,
      ])
  }

  @Test("Only earlier programs go, a day after the upgrade, and not while a process runs from them")
  func sweep() async throws {
    let directory = ComponentNode.temporary().directory
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let store = ProgramStore(directory)
    let sets = try (1...3).map { patch in
      let set = try #require(ProgramSet("1.34.\(patch) amd64 runc=\(Digest(words: [1, 2, 3, 4]))"))
      let programs = store.path(of: set)
      try directory.write(Array(set.description.utf8), to: programs + "/list")
      try FileManager.default.copyItem(atPath: "/bin/sleep", toPath: programs + "/runc")
      try FileManager.default.setAttributes(
        [.modificationDate: Date(timeIntervalSince1970: Double(patch))],
        ofItemAtPath: programs + "/list")
      return set
    }
    try directory.usePrograms(store.path(of: sets[1]))
    #expect(try store.superseded(at: .now).isEmpty)
    #expect(try store.superseded(at: Timestamp.now + .seconds(90_000)) == [sets[0]])
    let program = store.path(of: sets[0]) + "/runc"
    let user = try #require(ChildProcess.start(program, ["sleep", "300"], environment: []))
    #expect(try await !store.removeIfUnused(sets[0]))
    kill(user, SIGKILL)
    _ = ChildProcess.wait(for: user)
    try await store.waitUntilUnlocked()
    #expect(try await store.removeIfUnused(sets[0]))
    #expect(try Set(store.all) == Set(sets[1...]))
  }

  @Test("Programs that cannot be read are not taken to be missing")
  func unreadable() throws {
    let directory = ComponentNode.temporary().directory
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let store = ProgramStore(directory)
    #expect(try store.all.isEmpty)
    try directory.makeDirectory(directory.programs + "/1.34.1/list")
    try directory.usePrograms(directory.programs + "/1.34.1")
    #expect(throws: Failure.self) { try store.all }
    #expect(throws: Failure.self) { try store.current }
  }
}
