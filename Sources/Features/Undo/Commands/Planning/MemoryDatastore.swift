import Datastore
import DatastoreServer
import NIOCore
import NIOPosix
import UndoFeature

/// Serves some objects to one API server. Confined to an event loop.
final class MemoryDatastore: EtcdBackend {
  private var store: Store
  /// An API server writes while it starts. Afterwards nothing may differ from what was archived.
  private var takesWrites = true
  private var lastLease: LeaseID = 0
  private lazy var service = EtcdService(backend: self)

  private init(_ store: Store) { self.store = store }

  /// Returns a store with these values. They keep their revisions, which become `resourceVersion`.
  static func store(of objects: [ObjectChange], at revision: Revision) throws -> Store {
    var copy = LoadRequest(copy: 2)
    copy.isFirst = true
    copy.revision = max(1, revision)
    copy.records = objects.sorted { $0.revision < $1.revision }.map {
      let fields = RecordFields(
        id: RecordID($0.revision), created: $0.revision, version: 1, lease: 0, previous: nil)
      return Record(fields: fields, key: $0.key.bytes, value: $0.value)
    }
    var store = try Store()
    _ = try store.apply(.load(copy))
    return store
  }

  /// Begins to serve on a socket that is bound.
  static func serve(_ store: Store, on socket: Int32, _ loop: any EventLoop) throws -> NIOLoopBound<
    MemoryDatastore
  > {
    let datastore = try loop.submit { NIOLoopBound(MemoryDatastore(store), eventLoop: loop) }.wait()
    _ = try ServerBootstrap(group: loop)
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelInitializer { channel in
        loop.makeCompletedFuture { try EtcdListener.prepare(channel, for: datastore.value.service) }
      }
      .withBoundSocket(socket).wait()
    return datastore
  }

  /// Serves exactly this state from now on.
  func freeze(as state: Store) {
    store = state
    takesWrites = false
  }

  var header: ResponseHeader { .init(cluster: 1, member: 1, revision: store.revision, term: 1) }
  var status: EtcdStatus {
    EtcdStatus(leader: 1, index: 1, appliedIndex: 1, size: (0, 0), sizeLimit: 0, isLearner: false)
  }
  var members: [EtcdMember] { [] }
  var measurements: EtcdMeasurements { EtcdMeasurements() }
  var timeWithoutLeader: Duration { .zero }
  var isFull: Bool { !takesWrites }
  var isDiskFull: Bool { false }
  var diskTrouble: String? { nil }

  func withStore<Result>(_ body: (borrowing Store) throws -> Result) throws -> Result {
    try body(store)
  }

  func submit(
    _ kind: RequestKind, _ request: ArraySlice<UInt8>, _ answer: @escaping (StoreAnswer) -> Void
  ) {
    guard takesWrites else { return answer(.malformed("the past takes no writes")) }
    do {
      let result = try store.apply(try StoreRequest(kind, request))
      service.publishChanges()
      answer(.result(result, at: store.revision))
    } catch {
      answer(.malformed("\(error)"))
    }
  }

  func confirm(_ answer: @escaping (Bool) -> Void) { answer(true) }
  func remainingSeconds(of lease: LeaseID) -> Int64? { store.leases[lease]?.terms.seconds }

  func newLeaseID() -> LeaseID {
    lastLease += 1
    return lastLease
  }

  func shrink(_ answer: @escaping (String?) -> Void) { answer(nil) }
  func failed(_ error: any Error) { service.stop() }
}
