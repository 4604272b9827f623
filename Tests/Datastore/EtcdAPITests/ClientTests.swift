import Basics
import Datastore
import DatastoreServer
import EtcdTestClient
import NIOCore
import Replication
import Testing
import muster

extension DatastoreAPI {
  /// `Tests/Datastore/EtcdComparison` has the laws that a real etcd can show.
  @Suite("What etcd's clients rely on")
  struct ClientTests {
    @Test("A watch is told no progress that lies before its start")
    func progressBeforeStart() async throws {
      try await withDatastore { datastore, client in
        let service = try await datastore.secondService()
        let watch = try await WatchCall(
          service.socket, .create("a", from: 4, withProgress: true), .askForProgress)
        #expect(try await watch.lines(1) == ["0 created"])
        for seconds in [600, 1_200] {
          try await service.run { $0.tick(at: .zero + .seconds(seconds)) }
          try await client.put("b")
          try await service.run { $0.publishChanges() }
        }
        try await service.run { $0.tick(at: .zero + .seconds(1_800)) }
        #expect(try await watch.lines(2) == ["-1 progress 3", "0 progress 3"])
      }
    }

    @Test("A watch goes on after its client has sent its last message")
    func halfClosed() async throws {
      try await withDatastore { datastore, client in
        let watch = try await WatchCall(datastore.socket, .create("a"))
        watch.call.endSending()
        try await watch.call.ping()
        try await client.put("a")
        #expect(try await watch.lines(2) == ["0 created", "0 a= 2/2/1"])
      }
    }

    @Test("A watch that keeps up gets changes that are compacted as soon as they are applied")
    func liveAtCompaction() async throws {
      try await withDatastore { datastore, client in
        let service = try await datastore.secondService()
        let watch = try await WatchCall(service.socket, .create("a", withPrevious: true))
        #expect(try await watch.lines(1) == ["0 created"])
        for value in ["2", "3", "4"] { try await client.put("a", value) }
        try await client.compact(4)
        try await service.run { $0.publishChanges() }
        #expect(
          try await watch.next().lines == [
            "0 a=2 2/2/1", "0 a=3 2/3/2 after a=2 2/2/1", "0 a=4 2/4/3 after a=3 2/3/2",
          ])
      }
    }

    @Test(
      "A watch ends if its changes are gone, by a compaction or by a copy",
      arguments: [false, true])
    func changesAreGone(isCopied: Bool) async throws {
      try await withDatastore { datastore, client in
        let service = try await datastore.secondService()
        let watch = try await WatchCall(service.socket, .create("a"))
        #expect(try await watch.lines(1) == ["0 created"])
        if isCopied {
          var copy = LoadRequest(copy: 7)
          let fields = RecordFields(
            id: RecordID(2), created: 2, version: 1, lease: 0, previous: nil)
          copy.records = [Record(fields: fields, key: Array("a".utf8), value: [])]
          copy.isFirst = true
          copy.revision = 4
          let loader = try await GRPCClient.connect(to: .socket(path: datastore.socket))
          _ = try await loader.call("/muster.Datastore/Load", copy.encoded())
        } else {
          for value in ["2", "3", "4"] { try await client.put("a", value) }
          try await client.compact(4)
          try await datastore.flush()
        }
        try await service.run { $0.publishChanges() }
        #expect(try await watch.lines(1).first?.hasPrefix("0 cancelled below 4") == true)
      }
    }

    @Test("Without a leader, a write counts as failed, and a call that needs one is refused")
    func noLeader() async throws {
      let founders = DatastoreRoles(index: 1, voters: [1, 2], learners: [])
      try await withDatastore(options: { $0.founders = founders }) { datastore, _ in
        var request = ProtobufWriter()
        request.add(1, "a")
        for needsLeader in [false, true] {
          let call = try await StreamingCall(
            "/etcdserverpb.KV/Put", on: datastore.socket, needsLeader: needsLeader)
          call.send([request.bytes])
          await #expect(throws: needsLeader ? GRPCStatus.noLeader : .timedOut) {
            try await call.ping()
            datastore.clock.advance(by: .seconds(8))
            return try await call.next()
          }
        }
        let measured = try await datastore.loop.submit { datastore.node.value.measurements }.get()
        #expect(measured.failedProposals == 1 && measured.leaderChanges == 0)
      }
    }

    @Test("Each write of the records to their file is timed")
    func flushes() async throws {
      try await withDatastore { datastore, client in
        try await client.put("a")
        try await datastore.flush()
        let measured = try await datastore.loop.submit { datastore.node.value.measurements }.get()
        #expect(measured.flushes.counts.contains { $0 > 0 } && measured.flushes.sum > .zero)
      }
    }

    /// A server without a cluster id is taken for kine.
    @Test("A copy of kine has k3s's certificates as well as the objects")
    func kine() async throws {
      try await withDatastore(options: { $0.cluster = 0 }) { datastore, client in
        for key in ["/registry/a", "/bootstrap/b", "compact_rev_key"] { try await client.put(key) }
        let kine = try await RemoteDatastore.connect(
          to: ServerAddress("unix://" + datastore.socket))
        var keys: [String] = []
        try await kine.forEachPage { keys += $0.map { String(decoding: $0.key, as: UTF8.self) } }
        #expect(keys == ["/bootstrap/b", "/registry/a"])
        await kine.close()
      }
    }
  }
}
