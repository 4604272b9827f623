import Allocations
import Basics
import Datastore
import DatastoreServer
import EtcdTestClient
import Foundation
import Logging
import NIOCore
import NIOPosix
import Replication
import Synchronization
import Testing

/// The tests run one after another, as each keeps several threads busy.
@Suite("The datastore's API", .serialized, .timeLimit(.minutes(5)))
struct DatastoreAPI {}

/// A clock that tests can move ahead. It is slow, so that a busy machine answers all requests in
/// time.
final class SlowClock: Sendable {
  private let ahead = Mutex(Duration.zero)

  func now() -> Instant {
    Instant(nanoseconds: NIODeadline.now().uptimeNanoseconds / 10) + ahead.withLock { $0 }
  }

  func advance(by span: Duration) { ahead.withLock { $0 += span } }
}

/// The parts of a datastore's host that a test may replace.
struct TestHost: Sendable {
  var send: @Sendable ([[UInt8]]) -> Void = { _ in }
  var failed: @Sendable (String) -> Void = { Issue.record("the datastore ended: \($0)") }
  var examine: @Sendable () -> String? = { nil }
}

/// The datastore of a single node, with its files, which serves clients on a Unix socket.
final class TestDatastore: Sendable {
  let clock = SlowClock()
  let node: NIOLoopBound<DatastoreNode>
  private let directory: String
  private let group: MultiThreadedEventLoopGroup
  var loop: any EventLoop { node.eventLoop }
  var socket: String { directory + "/socket" }

  init(
    host parts: TestHost = TestHost(),
    _ configure: @escaping @Sendable (inout DatastoreOptions) -> Void
  ) async throws {
    let directory = NSTemporaryDirectory() + "/etcd-api-tests-" + UUID().uuidString
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let loop = group.next()
    let clock = clock
    try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    let host = DatastoreHost(
      send: { frames, _ in parts.send(frames) }, failed: { reason, _ in parts.failed(reason) },
      members: { [] },
      progressed: { _ in }, abstains: { _ in }, examine: { _ in parts.examine() },
      randomNumber: { .random(in: 1 ... .max) },
      clock: { clock.now() }, logger: Logger(label: "") { _ in SwiftLogNoOpLogHandler() })
    node = try await loop.submit {
      let founders = DatastoreRoles(index: 1, voters: [1], learners: [])
      var options = DatastoreOptions(cluster: 1, node: 1, directory: directory, founders: founders)
      configure(&options)
      return NIOLoopBound(try DatastoreNode(options, host: host, on: loop), eventLoop: loop)
    }.get()
    self.directory = directory
    self.group = group
    let node = node
    try await serve(at: socket) { node.value.service }
  }

  /// Serves clients on another socket.
  func serve(at path: String, _ service: @escaping @Sendable () -> EtcdService?) async throws {
    _ = try await ServerBootstrap(group: loop, childGroup: loop)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          guard let current = service() else { throw ChannelError.alreadyClosed }
          try EtcdListener.prepare(channel, for: current)
        }
      }
      .bind(unixDomainSocketPath: path).get()
  }

  /// Serves this datastore on another socket as well. There, the test has to say when there are
  /// changes, and which time it is.
  /// - Parameter backend: returns what stands between the service and the datastore.
  func secondService(
    behind backend: @escaping @Sendable (DatastoreNode) -> any EtcdBackend = { $0 }
  ) async throws -> SecondService {
    let loop = loop
    let path = directory + "/second"
    let service = try await loop.submit { [node] in
      NIOLoopBound(EtcdService(backend: backend(node.value)), eventLoop: loop)
    }.get()
    try await serve(at: path) { service.value }
    return SecondService(socket: path, service: service)
  }

  struct SecondService {
    let socket: String
    fileprivate let service: NIOLoopBound<EtcdService>

    func run(_ body: @escaping @Sendable (EtcdService) -> Void) async throws {
      try await service.eventLoop.submit { [service] in body(service.value) }.get()
    }
  }

  func stop() async {
    try? await loop.flatSubmit { [node] in node.value.close() }.get()
    try? await group.shutdownGracefully()
    try? FileManager.default.removeItem(atPath: directory)
  }

  /// Writes all records to their file, and removes there what a compaction made unreadable.
  func flush() async throws {
    clock.advance(by: .seconds(11))
    while try await loop.submit({ [node] in
      try node.value.withStore { $0.unflushedCount }
    }).get() > 0 {
      try await Task.sleep(for: .milliseconds(10))
    }
  }

  /// Returns the bytes that the node's thread has allocated so far, including those freed since.
  func allocatedBytes() async throws -> UInt64 {
    try await loop.submit { allocated_bytes() }.get()
  }
}

/// Runs a test with a new datastore and a client of it.
func withDatastore(
  host: TestHost = TestHost(),
  options configure: @escaping @Sendable (inout DatastoreOptions) -> Void = { _ in },
  _ body: (TestDatastore, DatastoreClient) async throws -> Void
) async throws {
  let datastore = try await TestDatastore(host: host, configure)
  do {
    try await body(datastore, DatastoreClient(datastore.socket))
  } catch {
    await datastore.stop()
    throw error
  }
  await datastore.stop()
}
