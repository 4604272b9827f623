import NIOCore
import NIOHTTP1
import Raft
import Replication
import Testing

@testable import DatastoreServer

extension DatastoreAPI {
  @Suite("Probes")
  struct ProbeTests {
    @Test("Without a leader, only the probes that ask for one fail")
    func leaderless() async throws {
      try await withDatastore {
        $0.founders = DatastoreRoles(index: 1, voters: [1, 2, 3], learners: [])
      } _: { datastore, _ in
        let expected: [String: UInt] = [
          "/health": 503, "/readyz": 503, "/readyz/linearizable_read": 503, "/livez": 200,
          "/health?exclude=NOSPACE&serializable=true": 200,
          "/readyz?exclude=linearizable_read": 200,
        ]
        for (uri, code) in expected {
          let status = datastore.loop.makePromise(of: UInt.self)
          datastore.loop.execute {
            datastore.node.value.service?.page("GET", uri) { status.succeed($0.status.code) }
          }
          let answered = try await status.futureResult.get()
          #expect(answered == code, "\(uri)")
        }
      }
    }
  }
}
