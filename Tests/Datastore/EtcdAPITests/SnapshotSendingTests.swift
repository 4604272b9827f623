import Dispatch
import NIOCore
import Replication
import Testing

@testable import DatastoreServer

extension DatastoreAPI {
  private enum Sending: Equatable {
    case part(lackingBytes: Int)
    case ended
  }

  @Test(
    "Records travel while they are examined, and arrive whole only if they are intact",
    arguments: [nil, "a record is damaged"])
  func lastByteWaits(damage: String?) async throws {
    let (sendings, next) = AsyncStream<Sending>.makeStream()
    let mayEnd = DispatchSemaphore(value: 0)
    var host = TestHost()
    host.send = { frames in
      for case .part(let part)? in frames.map({ try? DatastoreFrame(decoding: $0) }) {
        next.yield(.part(lackingBytes: Int(part.size - part.offset) - part.bytes.count))
      }
    }
    host.failed = { _ in next.yield(.ended) }
    host.examine = {
      mayEnd.wait()
      return damage
    }
    try await withDatastore(host: host) { datastore, _ in
      var seen = sendings.makeAsyncIterator()
      datastore.loop.execute { datastore.node.value.sendSnapshot(to: 2) }
      #expect(await seen.next() == .part(lackingBytes: 1))
      mayEnd.signal()
      #expect(await seen.next() == (damage == nil ? .part(lackingBytes: 0) : .ended))
    }
  }
}
