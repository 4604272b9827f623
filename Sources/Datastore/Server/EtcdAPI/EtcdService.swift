// etcd's API, version 3: keys and values.

package import Basics
import Datastore
import NIOCore

/// Answers the calls of all connections. Confined to one event loop.
package final class EtcdService {
  /// The version of etcd's API that is served. kube-apiserver and kubeadm read it.
  package static let version = "3.6.6"
  /// The largest request that changes something.
  static let maxRequestBytes = 3 << 19

  let backend: any EtcdBackend
  let watches: WatchHub
  private(set) lazy var reads = Reads(self)
  let calls = CallCounts()
  private var connections: [ObjectIdentifier: GRPCConnection] = [:]

  /// - Parameter progressInterval: The time after which a silent watch gets the current revision.
  package init(backend: any EtcdBackend, progressInterval: Duration = .seconds(600)) {
    self.backend = backend
    watches = WatchHub(backend: backend, progressInterval: progressInterval)
  }

  func opened(_ connection: GRPCConnection) {
    connections[ObjectIdentifier(connection)] = connection
  }

  func closed(_ connection: GRPCConnection) { connections[ObjectIdentifier(connection)] = nil }

  /// How many connections speak gRPC.
  package var connectionCount: Int { connections.count }
  /// How many watches all clients have.
  package var watchCount: Int { watches.count }
  /// The number of connections without TLS. Such clients are on this machine, and know no other
  /// node.
  package var localConnectionCount: Int { connections.values.count { $0.isLocal } }

  /// Whether the datastore has ended here.
  private(set) var isStopped = false

  /// Closes all connections.
  package func stop() {
    isStopped = true
    for connection in connections.values { connection.close() }
  }

  /// Sends changes to those who watch them. The host calls this after it applied some.
  package func publishChanges() { watches.publish() }

  /// Ends watches that need a leader if there is none, and sends what is due. The host calls this
  /// about once a second.
  package func tick(at now: Instant) {
    watches.tick(at: now)
    reads.tick(at: now)
  }

  // MARK: Calls

  /// Prepares a call for its messages.
  func begin(_ call: GRPCCall, on loop: any EventLoop) {
    call.counts = calls.started(call.method)
    if call.needsLeader, watches.lacksLeader { return call.finish(.noLeader) }
    switch call.method {
    case "/etcdserverpb.Watch/Watch": watches.begin(call, on: loop)
    case "/etcdserverpb.Lease/LeaseKeepAlive": beginKeepAlive(call)
    default: break
    }
  }

  /// Answers a call with one message.
  func answer(_ call: GRPCCall, _ message: ArraySlice<UInt8>) {
    // By bytes, because splitting by characters takes as long as a small read.
    let parts = call.method.utf8.split(separator: UInt8(ascii: "/")).map(Substring.init)
    do {
      switch parts.first {
      case "etcdserverpb.KV": try answerKV(call, parts.last ?? "", message)
      case "etcdserverpb.Lease": try answerLease(call, parts.last ?? "", message)
      case "etcdserverpb.Maintenance", "etcdserverpb.Cluster":
        try answerMaintenance(call, parts.last ?? "", message)
      case "muster.Datastore" where parts.last == "Load": try submit(call, .load, message)
      default: throw Self.unimplemented(call.method)
      }
    } catch {
      fail(call, error)
    }
  }

  static func unimplemented(_ method: String, _ advice: String = "") -> GRPCStatus {
    GRPCStatus(12, "muster's datastore does not serve \(method)" + advice)
  }

  func fail(_ call: GRPCCall, _ error: any Error) {
    switch error {
    case let status as GRPCStatus: call.finish(status)
    case let malformed as MalformedMessage: call.finish(GRPCStatus(3, malformed.description))
    case let refusal as StoreRefusal: call.finish(GRPCStatus(refusal))
    default:
      call.finish(GRPCStatus(13, "\(error)"))
      backend.failed(error)
    }
  }

  private func answerKV(
    _ call: GRPCCall, _ method: Substring, _ message: ArraySlice<UInt8>
  ) throws {
    switch method {
    case "Range":
      let request = try RangeRequest(message: message)
      if request.keys.start.isEmpty { throw GRPCStatus.emptyKey }
      if request.isLocal { return reads.answer(call, request) }
      backend.confirm { [self] isCurrent in
        if isCurrent { reads.answer(call, request) } else { call.finish(unconfirmed) }
      }
    case "Put":
      try RequestCheck.check(try PutRequest(message: message))
      try submit(call, .put, message)
    case "DeleteRange":
      try RequestCheck.check(try DeleteRequest(message: message))
      try submit(call, .deleteRange, message)
    case "Txn":
      let transaction = try Transaction(message: message)
      try RequestCheck.check(transaction)
      if backend.isFull, transaction.needsSpace { throw GRPCStatus.noSpace }
      guard transaction.isReadOnly else { return try submit(call, .transaction, message) }
      backend.confirm { [self] isCurrent in
        guard isCurrent else { return call.finish(unconfirmed) }
        reads.answer(call, transaction)
      }
    case "Compact": try submit(call, .compact, message)
    default: throw Self.unimplemented(call.method)
    }
  }

  /// The end of a read for which this node's state was not found to be current.
  var unconfirmed: GRPCStatus { backend.isDiskFull ? .behindOnFullDisk : .timedOut }

  func submit(_ call: GRPCCall, _ kind: RequestKind, _ message: ArraySlice<UInt8>) throws {
    // A part of a copy has all records of a revision, with more about each than their requests had.
    if kind != .load, message.count > Self.maxRequestBytes { throw GRPCStatus.requestTooLarge }
    if kind == .load, try !LoadRequest(message: message).hasRoomToCount {
      throw MalformedMessage("a revision, version or lease of the copy is out of range")
    }
    if backend.isFull, kind == .put || kind == .grantLease { throw GRPCStatus.noSpace }
    backend.submit(kind, message) { [self] in answer(call, $0) }
  }

  func answer(_ call: GRPCCall, _ answer: StoreAnswer) {
    switch answer {
    case .timedOut: call.finish(.timedOut)
    case .tooMany: call.finish(.tooManyRequests)
    case .malformed(let reason): call.finish(GRPCStatus(3, reason))
    case .result(.refused(let refusal), _): call.finish(GRPCStatus(refusal))
    case .result(let result, let revision):
      var writer = ProtobufWriter()
      // Clients take the revision of a write for that of the object.
      var header = backend.header
      header.revision = revision
      switch result {
      case .operation(let result): writer.add(result, header)
      case .lease(let id, let seconds):
        writer.add(header)
        // These are the fields of LeaseGrantResponse. The answer to LeaseRevoke has none.
        if call.method.hasSuffix("LeaseGrant") {
          writer.add(2, id)
          writer.add(3, seconds)
        }
      case .compacted, .loaded, .refused: writer.add(header)
      }
      call.reply(writer.bytes)
    }
  }
}
