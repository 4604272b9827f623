import Datastore
import EtcdTestClient
import Foundation
import NIOCore
import Testing

@testable import DatastoreServer

extension DatastoreAPI {
  /// Clients compare the texts of errors.
  @Suite("Reads, writes and leases")
  struct CallTests {
    @Test("An answer about an old revision says which one is the newest")
    func oldRevision() async throws {
      try await withDatastore { _, client in
        for value in ["2", "3", "4"] { try await client.put("a", value) }
        let answer = try await client.list(at: 2)
        #expect(try answer.messages(2).map(\.record) == ["a=2 2/2/1"])
        #expect(try answer.revision == 4)
      }
    }

    @Test("A client goes on after answers that were too large for it")
    func tooLargeAnswer() async throws {
      try await withDatastore { datastore, writer in
        try await writer.put("a", [UInt8](repeating: 1, count: 300_000))
        let client = try await GRPCClient.connect(to: .socket(path: datastore.socket))
        var request = ProtobufWriter()
        request.add(1, "a")
        let method = "/etcdserverpb.KV/Range"
        let bytes = request.bytes
        for _ in 0..<5 {
          await #expect(throws: GRPCStatus.answerTooLarge) {
            try await client.call(method, bytes, maxBytes: 1000)
          }
        }
        #expect(try await client.call(method, bytes).count > 300_000)
        await client.close()
      }
    }

    @Test("Reads at a compacted and at a future revision fail with etcd's texts, others go on")
    func unreadableRevisions() async throws {
      try await withDatastore { _, client in
        for value in ["2", "3", "4", "5"] { try await client.put("a", value) }
        try await client.compact(4)
        let compacted = GRPCStatus(11, "etcdserver: mvcc: required revision has been compacted")
        let future = GRPCStatus(11, "etcdserver: mvcc: required revision is a future revision")
        await #expect(throws: compacted) { try await client.list(at: 3) }
        await #expect(throws: compacted) { try await client.compact(4) }
        await #expect(throws: future) { try await client.list(at: 6) }
        await #expect(throws: future) { try await client.compact(6) }
        #expect(try await client.list(at: 4).messages(2).map(\.record) == ["a=4 2/4/3"])
        #expect(try await client.get("a") == "5")
      }
    }

    @Test("Values of 1 MiB and lists of 12 MiB pass, and 1.75 MiB is refused with etcd's text")
    func sizes() async throws {
      try await withDatastore { _, client in
        let value = Data(repeating: 65, count: 1 << 20)
        for number in 0..<12 { try await client.put("a\(number)", Array(value)) }
        let list = try await client.list().messages(2)
        #expect(list.count == 12 && list.allSatisfy { Data($0.bytes(5)) == value })
        await #expect(throws: GRPCStatus(3, "etcdserver: request is too large")) {
          try await client.put("b", [UInt8](repeating: 65, count: 7 << 18))
        }
        #expect(try await client.list().revision == 13)
      }
    }

    /// grpc-go pings whenever data arrives.
    @Test("A connection stays open, however fast its client pings and cancels calls")
    func pings() async throws {
      try await withDatastore { datastore, _ in
        let watch = try await WatchCall(datastore.socket, .create("a"))
        #expect(try await watch.lines(1) == ["0 created"])
        try await watch.call.ping(count: 3_000)
        watch.call.cancelCalls(count: 1_500)
        watch.send(.askForProgress)
        #expect(try await watch.lines(1) == ["-1 progress 1"])
      }
    }

    @Test("A lease that nobody renews ends after its time, and its keys go in one revision")
    func leases() async throws {
      try await withDatastore { datastore, client in
        for lease in [7, 8] as [LeaseID] { try await client.grantLease(lease, seconds: 3_600) }
        for key in ["a", "b"] { try await client.put(key, lease: 7) }
        try await client.put("c", lease: 8)
        let watch = try await WatchCall(datastore.socket, .create())
        #expect(try await watch.lines(1) == ["0 created"])
        datastore.clock.advance(by: .seconds(1_800))
        try await renew(8, datastore)
        #expect(try await client.list().messages(2).count == 3)
        datastore.clock.advance(by: .seconds(1_800))
        #expect(try await watch.lines(2) == ["0 a deleted 5", "0 b deleted 5"])
        #expect(try await client.list().messages(2).map(\.record) == ["c= 4/4/1"])
      }
    }

    private func renew(_ lease: LeaseID, _ datastore: TestDatastore) async throws {
      let call = try await StreamingCall(
        "/etcdserverpb.Lease/LeaseKeepAlive", on: datastore.socket)
      var request = ProtobufWriter()
      request.add(1, lease)
      call.send([request.bytes])
      let answer = try #require(try await call.next())
      #expect(try ReceivedMessage(answer[...]).number(3) == 3_600)
    }

    @Test("A compaction holds up no write, however long it takes to remove old records")
    func compaction() async throws {
      try await withDatastore { datastore, client in
        for value in ["2", "3", "4"] { try await client.put("a", value) }
        // The thread that removes them is busy until the end.
        let end = DispatchSemaphore(value: 0)
        defer { end.signal() }
        try await datastore.loop.submit { [node = datastore.node] in
          node.value.recordThread.execute { end.wait() }
        }.get()
        try await client.compact(4)
        datastore.clock.advance(by: .seconds(11))
        for value in ["5", "6", "7"] { try await client.put("a", value) }
        #expect(try await client.get("a") == "7")
      }
    }
  }
}
