import Basics
import EtcdTestClient
import NIOCore
import Testing

@testable import DatastoreServer

extension DatastoreAPI {
  @Test("Leases alone wait a minute for their flush, and with any object ten seconds")
  func leasesWait() async throws {
    try await withDatastore { datastore, client in
      func isOld(after seconds: Int) async throws -> Bool {
        try await datastore.loop.submit { [node = datastore.node] in
          node.value.isOld(at: node.value.lastFlush + .seconds(seconds))
        }.get()
      }
      try await client.put("/registry/leases/kube-node-lease/n1", "1")
      #expect(try await !isOld(after: 59))
      #expect(try await isOld(after: 60))
      try await client.put("/registry/pods/default/web", "1")
      #expect(try await !isOld(after: 9))
      #expect(try await isOld(after: 10))
    }
  }
}
