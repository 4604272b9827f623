import Logging
import Synchronization
import Testing

@testable import Agent

@Suite("Pending connections")
struct PendingConnectionsTests {
  private final class PendingClient: Sendable {
    let isClosed = Mutex(false)
  }

  @Test("If too many connections are pending, only the oldest is closed")
  func oldest() {
    let pending = PendingConnections(limit: 3, ceiling: 100, logger: Logger(label: "test")) { _ in
      false
    }
    let clients = (0..<6).map { _ in PendingClient() }
    func add(_ number: Int) {
      pending.add(ObjectIdentifier(clients[number])) { [client = clients[number]] in
        client.isClosed.withLock { $0 = true }
      }
    }
    for number in 0..<4 { add(number) }
    #expect(
      clients.map { $0.isClosed.withLock { $0 } } == [true, false, false, false, false, false])
    // A connection that sent a request is not pending anymore.
    pending.remove(ObjectIdentifier(clients[1]))
    add(4)
    add(5)
    #expect(
      clients.map { $0.isClosed.withLock { $0 } } == [true, false, true, false, false, false])
  }

  @Test("The last descriptors are reserved for commands on this machine")
  func ceiling() {
    let pending = PendingConnections(limit: 3, ceiling: 100, logger: Logger(label: "test")) { _ in
      false
    }
    #expect(pending.hasRoom(for: 99))
    #expect(!pending.hasRoom(for: 100))
  }
}
