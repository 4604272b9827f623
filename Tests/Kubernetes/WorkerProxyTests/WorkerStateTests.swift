import Basics
import Foundation
import Membership
import Testing

@testable import Kubernetes
@testable import NodeKit

@Suite("A worker whose worker.json is damaged")
struct WorkerRecoveryTests {
  private let file = NodeFile(
    cluster: "000000000000000a", node: "00000000000000aa", name: "w1", role: .worker,
    address: "10.0.0.9", clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)

  private func server(_ number: Int) -> EndpointsAnswer.ListedServer {
    .init(
      node: "\(number)", name: "n\(number)", apiserver: "10.0.0.\(number):16443",
      cluster: "10.0.0.\(number):25000", key: "\(number)")
  }

  private func withWorkerState(_ body: (DataDirectory, WorkerState) throws -> Void) throws {
    let directory = DataDirectory(NSTemporaryDirectory() + "muster-worker-\(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(atPath: directory.path) }
    let state = WorkerState(
      EndpointsAnswer(
        cluster: file.cluster, incarnation: 1, index: 7, servers: [server(1), server(2)]))
    try state.save(directory)
    try body(directory, state)
  }

  /// Ways in which a power failure or a person damages a file.
  static let damages: [String: @Sendable ([UInt8]) -> [UInt8]?] = [
    "missing": { _ in nil }, "empty": { _ in [] }, "cut": { Array($0.prefix(100)) },
    "zeros": { $0.map { _ in 0 } }, "{}": { _ in Array("{}".utf8) },
  ]

  @Test("uses the copy", arguments: damages.keys.sorted())
  func copy(_ damage: String) throws {
    try withWorkerState { directory, state in
      let whole = try #require(try directory.read(directory.workerState))
      #expect(WorkerState.recover(directory, file).problem == nil)
      try directory.remove(directory.workerState)
      if let rest = Self.damages[damage]?(whole) {
        try directory.write(rest, to: directory.workerState)
      }
      let (found, problem) = WorkerState.recover(directory, file)
      #expect(found == state)
      #expect(problem?.contains(directory.workerState) == true)
    }
  }

  @Test("uses the answer to its join and provider.yaml if there is no copy")
  func rebuilt() throws {
    try withWorkerState { directory, _ in
      try directory.remove(directory.workerState)
      try directory.remove(directory.workerStateCopy)
      #expect(WorkerState.recover(directory, file).0.list.servers.isEmpty)
      let apiservers = ["10.0.0.1:16443", "10.0.0.3:16443"].compactMap { Address($0) }
      try ProviderStore(directory).write(apiservers)
      var letter = StoredIntroductions()
      letter.members = [
        MemberAddress(
          node: "1", name: "n1", datastore: "10.0.0.1:19001", cluster: "10.0.0.1:25000", key: "1",
          since: 1)
      ]
      try letter.save(directory)
      let state = WorkerState.recover(directory, file).0
      #expect(state.list.addresses == ["10.0.0.1:16443", "10.0.0.3:16443"])
      #expect(state.seeds.map(\.name) == ["n1"], "a node with an unknown key is not contacted")
      var newList = EndpointsAnswer(
        cluster: file.cluster, incarnation: 1, index: 1, servers: [server(3)])
      #expect(state.updated(with: newList)?.list == newList)
      newList.cluster = "000000000000000b"
      #expect(state.updated(with: newList) == nil)
    }
  }
}

@Suite("A worker after a recovery")
struct WorkerIncarnationTests {
  private func list(_ incarnation: UInt64, index: UInt64, _ numbers: Int...) -> EndpointsAnswer {
    EndpointsAnswer(
      cluster: "a", incarnation: incarnation, index: index,
      servers: numbers.map {
        .init(node: "\($0)", name: "n\($0)", cluster: "10.0.0.\($0):25000", key: "\($0)")
      })
  }

  @Test("gives up all API servers only if a recovery left none, and until there is one")
  func withoutServers() throws {
    let old = WorkerState(list(1, index: 9, 1, 2, 3))
    #expect(old.updated(with: list(1, index: 10, 3))?.hasLostAllServers == false)
    let recovered = try #require(old.updated(with: list(2, index: 10, 3)))
    let later = try WorkerState(parsing: recovered.encoded()).updated(with: list(2, index: 11, 3))
    #expect(later?.hasLostAllServers == true)
    var served = list(2, index: 12, 3)
    served.servers[0].apiserver = "10.0.0.3:16443"
    #expect(later?.updated(with: served)?.hasLostAllServers == false)
  }

  @Test("follows the newer incarnation whatever its index, and never asks a lost server again")
  func followsOne() throws {
    let old = WorkerState(list(1, index: 9, 1, 2, 3))
    let recovered = try #require(old.updated(with: list(2, index: 7, 1)))
    let loaded = try WorkerState(parsing: recovered.encoded())
    #expect(loaded == recovered && loaded.seeds.map(\.name) == ["n1"])
    #expect(loaded.knows("2") && !loaded.knows("4"))
    #expect(loaded.updated(with: list(1, index: 30, 2, 3)) == nil)
  }
}
