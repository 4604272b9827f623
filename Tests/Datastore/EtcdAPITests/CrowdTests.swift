import Datastore
import EtcdTestClient
import Testing

extension DatastoreAPI {
  /// What clients cost is measured in bytes that the datastore's thread allocates: a busy machine
  /// does not change them.
  @Suite("Slow clients and many watches")
  struct CrowdTests {
    @Test("A client that does not read costs nothing, holds nobody up, and misses nothing later")
    func slowClient() async throws {
      try await withDatastore { datastore, client in
        /// Returns what 10 changes cost.
        func change() async throws -> UInt64 {
          let before = try await datastore.allocatedBytes()
          for _ in 0..<10 { try await client.put("a", [UInt8](repeating: 65, count: 16 << 10)) }
          return try await datastore.allocatedBytes() - before
        }
        let usual = try await change()
        let watch = try await WatchCall(datastore.socket)
        watch.send((0..<10).map { _ in .create("a") })
        _ = try await watch.lines(10)
        try await watch.call.setReading(false)
        // More than a client may leave unread.
        _ = try await change()
        let cost = try await change()
        #expect(cost < 2 * usual, "\(cost) instead of \(usual) bytes")

        try await watch.call.setReading(true)
        var changes: [Int64: [Revision]] = [:]
        while changes.count < 10 || changes.values.contains(where: { $0.last != 31 }) {
          let answer = try await watch.next()
          changes[answer.watch, default: []] += try answer.changes
        }
        #expect(changes.values.allSatisfy { $0 == Array(12...31) })
      }
    }

    @Test("Each of 10,000 watches gets a change once, and they cost little memory if nobody reads")
    func manyWatches() async throws {
      try await withDatastore { datastore, client in
        let watch = try await WatchCall(datastore.socket)
        watch.send((0..<10_000).map { _ in .create("a") })
        _ = try await watch.lines(10_000)
        try await client.put("a")
        var reached: Set<Int64> = []
        for _ in 0..<10_000 { reached.insert(try await watch.next().watch) }
        #expect(reached.count == 10_000)
        watch.send(.askForProgress)
        #expect(try await watch.lines(1) == ["-1 progress 2"])

        try await watch.call.setReading(false)
        let before = try await datastore.allocatedBytes()
        try await client.put("a", [UInt8](repeating: 65, count: 64 << 10))
        let cost = try await datastore.allocatedBytes() - before
        // A copy for each watch would take 625 MiB.
        #expect(cost < 64 << 20, "\(cost) bytes")

        // More than was waiting, so that the other watches begin to catch up.
        try await watch.call.setReading(true)
        for _ in 0..<25 { _ = try await watch.next() }
        try await watch.call.setReading(false)
        let total = try await datastore.allocatedBytes() - before
        #expect(total < 600 << 20, "\(total) bytes")
      }
    }
  }
}
