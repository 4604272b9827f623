import Datastore
import EtcdTestClient
import Foundation
import NIOCore
import Testing

@testable import DatastoreServer

extension DatastoreAPI {
  @Suite("A full store")
  struct FullStoreTests {
    private static let noSpace = GRPCStatus(8, "etcdserver: mvcc: database space exceeded")

    /// Writes 4 MB into a store that takes 1 MiB.
    private func fill(_ datastore: TestDatastore, _ client: DatastoreClient) async throws {
      for key in ["a", "b", "c", "d"] {
        try await client.put(key, [UInt8](repeating: 1, count: 1_000_000))
      }
      try await datastore.flush()
      try await datastore.loop.submit { datastore.node.value.sizeLimit = 1 << 20 }.get()
    }

    @Test("It says NOSPACE, and API servers can still delete and compact")
    func full() async throws {
      try await withDatastore { datastore, client in
        try await fill(datastore, client)
        await #expect(throws: Self.noSpace) { try await client.put("e") }
        await #expect(throws: Self.noSpace) {
          try await client.putTogether(["compact_rev_key", "e"])
        }
        await #expect(throws: Self.noSpace) {
          try await client.call("Lease/LeaseGrant") { $0.add(1, 60 as UInt64) }
        }
        let status = try await client.call("Maintenance/Status")
        #expect(status.text(8) == "memberID:1 alarm:NOSPACE " && status.number(12) == 1 << 20)
        #expect(try await client.call("Maintenance/Alarm").messages(2).map { $0.number(2) } == [1])
        let disarmed = await #expect(throws: GRPCStatus.self) {
          try await client.call("Maintenance/Alarm") { $0.add(1, 2 as UInt64) }
        }
        #expect(disarmed?.message.contains("muster set datastore-limit=") == true)

        for key in ["a", "b", "c"] {
          try await client.call("KV/Txn") { request in
            request.addMessage(2) { operation in operation.addMessage(3) { $0.add(1, key) } }
          }
        }
        try await client.putTogether(["compact_rev_key"])
        try await client.compact(try await client.call("Maintenance/Status").revision)
        try await client.call("Maintenance/Defragment")
        try await client.call("Maintenance/Alarm") { $0.add(1, 2 as UInt64) }
        #expect(try await client.call("Maintenance/Status").text(8).isEmpty)
        try await client.put("e")
      }
    }

    @Test("defrag answers once the disk has the space back, and the objects stay")
    func defrag() async throws {
      try await withDatastore { datastore, client in
        try await fill(datastore, client)
        for key in ["a", "b", "c"] { try await client.delete(key) }
        try await client.compact(8)
        try await client.call("Maintenance/Defragment")
        let directory = (datastore.socket as NSString).deletingLastPathComponent
        let files = try FileManager.default.subpathsOfDirectory(atPath: directory)
          .filter { $0.hasSuffix("data.mdb") }
        #expect(files == ["records-2/data.mdb"])
        #expect(try Data(contentsOf: URL(filePath: "\(directory)/\(files[0])")).count < 1_200_000)
        try await client.put("e", "1")
        try await datastore.flush()
        #expect(try await client.get("d")?.utf8.count == 1_000_000)
        #expect(try await client.get("e") == "1")
      }
    }

    @Test("A deletion of too many bytes ends the watches that want the old values, and no others")
    func largeDeletion() async throws {
      try await withDatastore { datastore, client in
        for key in ["a", "b", "c"] { try await client.put(key, String(repeating: "v", count: 600)) }
        try await datastore.loop.submit {
          datastore.node.value.service?.watches.maxDeletedBytes = 1000
        }.get()
        let watch = try await WatchCall(datastore.socket, .create(withPrevious: true), .create())
        #expect(try await watch.lines(2) == ["0 created", "1 created"])
        try await client.call("KV/DeleteRange") {
          $0.add(1, "a")
          $0.add(2, "z")
        }
        let end = "cancelled below 6: \(GRPCStatus.compacted.message)"
        #expect(
          try await watch.lines(4) == [
            "0 \(end)", "1 a deleted 5", "1 b deleted 5", "1 c deleted 5",
          ]
        )
        watch.send(.create(from: 5, withPrevious: true))
        #expect(try await watch.lines(2) == ["2 created", "2 \(end)"])
      }
    }

    @Test("An alarm cannot be raised")
    func raised() async throws {
      try await withDatastore { _, client in
        let status = await #expect(throws: GRPCStatus.self) {
          try await client.call("Maintenance/Alarm") { $0.add(1, 1 as UInt64) }
        }
        #expect(status?.code == 12)
      }
    }
  }
}
