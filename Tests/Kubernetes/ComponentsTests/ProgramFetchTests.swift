import Basics
import Foundation
import Membership
import NodeKit
import Testing

@testable import Kubernetes
@testable import Platform

@Suite("Fetching programs from other nodes")
struct ProgramFetchTests {
  @Test("A set is whole only with the right bytes, also after a transfer that broke off")
  func onlyRightBytes() async throws {
    let directory = ComponentNode.temporary().directory
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let source = directory.path + "/source/"
    var digests: [String: Digest] = [:]
    for (place, name) in ["containerd", "coredns", "kubectl", "kubelet", "runc"].enumerated() {
      let bytes = [UInt8](repeating: UInt8(place), count: ChunkedFile.chunkSize + place)
      try directory.write(bytes, to: source + name)
      digests[name] = try ChunkedFile.digest(of: source + name)
    }
    let release = try #require(KubernetesRelease("1.34.3"))
    let set = ProgramSet(release, for: "amd64", from: "", digests: digests)
    let good: ProgramStore.Reader = { try ChunkedFile.chunk(of: source + $0, at: $1) }
    let damaged: ProgramStore.Reader = { _, _ in [9] }
    let breaking: ProgramStore.Reader = { name, offset in
      guard offset == 0 else { throw Failure("the link is down") }
      return try await good(name, offset)
    }
    let store = ProgramStore(directory)
    for reader in [damaged, breaking] {
      await #expect(throws: Failure.self) { try await store.fetch(set, from: [reader]) { _ in } }
      #expect(try store.all.isEmpty)
      try await store.waitUntilUnlocked()
    }
    try await store.fetch(set, from: [breaking, good]) { _ in }
    for (name, digest) in digests {
      #expect(try ChunkedFile.digest(of: "\(store.path(of: set))/\(name)") == digest)
    }
  }

  @Test("A worker fetches no byte of a program that it does not run, and none twice")
  func byRole() async throws {
    let directory = ComponentNode.temporary().directory
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let source = directory.path + "/source/"
    var digests: [String: Digest] = [:]
    for (place, name) in ProgramSet.names.enumerated() {
      try directory.write([UInt8](repeating: UInt8(place), count: 1000), to: source + name)
      digests[name] = try ChunkedFile.digest(of: source + name)
    }
    let release = try #require(KubernetesRelease("1.34.3"))
    let set = ProgramSet(release, for: "amd64", from: "", digests: digests)
    let sent = Shared(0)
    let server: ProgramStore.Reader = { name, offset in
      let bytes = try ChunkedFile.chunk(of: source + name, at: offset)
      sent.withLock { $0 += bytes.count }
      return bytes
    }
    let store = ProgramStore(directory)
    try await store.fetch(set, only: set.names(for: .worker), from: [server]) { _ in }
    let later = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl"]
    #expect(try store.missing(of: set) == later && store.all.isEmpty)
    #expect(sent.value == 1000 * (digests.count - later.count))

    try await store.waitUntilUnlocked()
    try await store.fetch(set, only: set.names(for: .controlPlane), from: [server]) { _ in }
    #expect(try store.all == [set] && sent.value == 1000 * digests.count)
  }
}
