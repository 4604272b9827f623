import Basics
import Foundation
import Membership
import NodeKit
import Projections
import Testing

@testable import Kubernetes
@testable import Platform

@Suite("Fetching a tool", .enabled(if: LocalMachine.find("curl") != nil, "needs curl"))
struct ToolFetchTests {
  private let directory = ComponentNode.temporary().directory
  private let new = Tool(.lego, version: "4.2.0")
  private let old = Tool(.lego, version: "4.1.0")

  private var mirror: String { directory.path + "/mirror" }
  private var store: ProgramStore { ProgramStore(directory) }

  private func publish(_ tool: Tool) async throws {
    let archive = "\(mirror)/\(tool.download.address)"
    try directory.write([], to: archive)
    try directory.write(Array(tool.version.utf8), to: directory.path + "/lego")
    try await LocalMachine.run(
      ["tar", "-czf", archive, "-C", directory.path, "lego"], .longTimeout)
    let digest = try #require(try ChunkedFile.digest(of: archive)).description
    try directory.write(Array(digest.utf8), to: "\(mirror)/\(tool.download.checksum)")
  }

  @Test("A mirror that was filled for an earlier release still serves, with a warning")
  func olderMirror() async throws {
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    try directory.makeDirectory(mirror)
    let warnings = Shared<[String]>([])
    var source = try ProgramSource(mirror, into: store)
    source.warn = { text in warnings.withLock { $0.append(text) } }
    func fetch() async throws -> String {
      try await store.waitUntilUnlocked()
      let path = try await source.fetch(oneOf: [new, old]) { _ in }
      #expect(store.path(ofAny: [new, old]) == path)
      return try String(contentsOfFile: path, encoding: .utf8)
    }

    let failure = await #expect(throws: Failure.self) { try await fetch() }
    #expect(failure?.description.contains(new.version) == true)
    try await publish(old)
    #expect(try await fetch() == old.version)
    try await publish(new)
    #expect(try await fetch() == new.version)
    #expect(warnings.value.count == 1)
  }

  @Test("The restic of an earlier release serves until a setting chooses another")
  func earlierRestic() throws {
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let earlier = store.path(of: Tool(.restic, version: "0.18.1"))
    try directory.write([], to: earlier)
    #expect(try store.path(ofAny: store.tools(.restic)) == earlier)
    try store.note(versions: ["restic": "0.19.1"])
    #expect(try store.path(ofAny: store.tools(.restic)) == nil)
  }
}
