import Datastore
import DatastoreServer
import EtcdTestClient
import Testing

extension DatastoreAPI {
  @Suite("Large reads")
  struct LargeReadTests {
    private static let keys = (0..<300).map { "k\(1000 + $0)" }

    private func page(
      _ client: DatastoreClient, from key: String, limit: UInt64, at revision: Revision
    ) async throws -> ReceivedMessage {
      try await client.call("KV/Range") {
        $0.add(1, key)
        $0.add(2, "l")
        $0.add(3, limit)
        $0.add(4, revision)
      }
    }

    @Test("The thread that runs Raft neither reads nor holds a large answer")
    func elsewhere() async throws {
      try await withDatastore { datastore, client in
        for key in Self.keys[..<16] {
          try await client.put(key, [UInt8](repeating: 7, count: 1 << 19))
        }
        try await datastore.flush()
        let before = try await datastore.allocatedBytes()
        let records = try await client.list().messages(2)
        #expect(records.map { $0.text(1) } == Array(Self.keys[..<16]))
        #expect(records.allSatisfy { $0.bytes(5).count == 1 << 19 })
        #expect(try await datastore.allocatedBytes() - before < 4 << 20)
      }
    }

    @Test(
      "Each page counts the keys that were left at its revision", arguments: [7, 140] as [UInt64])
    func pages(limit: UInt64) async throws {
      try await withDatastore { _, client in
        for start in stride(from: 0, to: 300, by: 100) {
          try await client.putTogether(Array(Self.keys[start..<start + 100]))
        }
        var listed: [String] = []
        var revision: Revision = 0
        while listed.count < Self.keys.count {
          let from = listed.last.map { $0 + "\0" } ?? "k"
          let answer = try await page(client, from: from, limit: limit, at: revision)
          try #require(answer.number(4) == Self.keys.count - listed.count)
          listed += try answer.messages(2).map { $0.text(1) }
          #expect((answer.number(3) == 1) == (listed.count < Self.keys.count))
          if revision == 0 { revision = try answer.revision }
          let newest = try await client.put("k2\(listed.count)")
          // The page has more keys now.
          let later = try await page(client, from: from, limit: 1, at: newest)
          #expect(later.number(4) > answer.number(4))
        }
        #expect(listed == Self.keys)
      }
    }

    @Test("A deletion whose answer would be too large is carried out, and says so")
    func resultTooLarge() async throws {
      try await withDatastore { _, client in
        try await client.put("a", [UInt8](repeating: 7, count: 1 << 20))
        let status = await #expect(throws: GRPCStatus.self) {
          try await client.call("KV/Txn") { request in
            for _ in 0..<65 { request.addMessage(2) { $0.addMessage(1) { $0.add(1, "a") } } }
            request.addMessage(2) { $0.addMessage(3) { $0.add(1, "a") } }
          }
        }
        #expect(status?.code == 8 && status?.message.contains("was carried out") == true)
        #expect(try await client.get("a") == nil)
      }
    }
  }
}
