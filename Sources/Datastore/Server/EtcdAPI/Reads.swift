// Answers the calls that only read.
//
// The event loop also runs Raft, so it answers small ones only. The others read a snapshot on other
// threads, and a long answer is made as fast as its client takes it.

import Basics
import Datastore
import NIOCore
import NIOPosix
import Synchronization

final class Reads {
  private unowned let service: EtcdService
  private var backend: any EtcdBackend { service.backend }
  /// The calls that have a snapshot, and when each one's client last got something.
  private var running: [ObjectIdentifier: (call: GRPCCall, lastSent: Instant?)] = [:]
  /// The calls that wait for a snapshot. A later snapshot is as good.
  private var waiting: [() -> Void] = []
  /// The number of keys after each recent page, so that a list counts them once.
  private var counts: [Page: Int] = [:]
  private var now = Instant.zero

  private struct Page: Hashable {
    var keys: KeyRange
    var revision: Revision
  }

  /// What the event loop reads by itself.
  private static let small = (keys: 128, bytes: 256 << 10)
  private static let partSize = 1 << 20
  /// Each takes one of LMDB's 126 readers, and memory for two parts.
  private static let maxRunning = 48
  /// A client that takes nothing for so long loses its snapshot.
  private static let idleTimeout = Duration.seconds(30)
  private static let threads = {
    let threads = NIOThreadPool(numberOfThreads: 4)
    threads.start()
    return threads
  }()

  init(_ service: EtcdService) { self.service = service }

  // MARK: Ranges

  func answer(_ call: GRPCCall, _ request: RangeRequest) {
    guard call.isOpen else { return }
    let header = backend.header
    let known = counts.isEmpty ? nil : counts[Page(keys: request.keys, revision: request.revision)]
    do {
      let bytes = try backend.withStore { store -> [UInt8]? in
        if request.keys.isSingle { return try store.answer(to: request, header) }
        // A later page is known to be large.
        let size = min(known ?? 0, request.limit > 0 ? request.limit : .max)
        guard request.isInOrderOfKeys, size <= Self.small.keys else { return nil }
        let selection = try store.select(request, count: known, maxKeys: Self.small.keys)
        let answer = try RangeAnswer(
          to: request, selection, from: copy store, header: header, reading: Self.small.bytes)
        guard answer.remaining == 0 else { return nil }
        remember(answer, to: request, header)
        return answer.beginning
      }
      if let bytes { return call.reply(bytes) }
    } catch is TooManyKeys {
    } catch {
      return service.fail(call, error)
    }
    withSnapshot(for: call) { store, header, _ in
      let selection = try store.select(request, count: known)
      let answer = try RangeAnswer(
        to: request, selection, from: store, header: header, reading: Self.partSize)
      let size = answer.beginning.count + answer.remaining
      guard size <= Int32.max else { throw GRPCStatus.answerExceedsLimit(size) }
      return (answer, GRPCCall.frame(answer.beginning, of: size), header)
    } then: { [self] (answer: RangeAnswer, part: ByteBuffer, header: ResponseHeader) in
      remember(answer, to: request, header)
      send(part, of: answer, to: call)
    }
  }

  private func remember(_ answer: RangeAnswer, to request: RangeRequest, _ header: ResponseHeader) {
    guard let (keys, count) = answer.rest else { return }
    counts[Page(keys: request.keys, revision: request.revision)] = nil
    if counts.count >= 256 { counts = [:] }
    let revision = request.revision == 0 ? header.revision : request.revision
    counts[Page(keys: keys, revision: revision)] = count
  }

  private func send(_ part: ByteBuffer, of answer: RangeAnswer, to call: GRPCCall) {
    running[ObjectIdentifier(call)]?.lastSent = now
    call.onDrained = { [self] in
      call.onDrained = nil
      guard answer.remaining > 0 else { return call.finish(.ok) }
      run(for: call) {
        var answer = answer
        return (ByteBuffer(bytes: try answer.nextPart(reading: Self.partSize)), answer)
      } then: { [self] in
        send($0.0, of: $0.1, to: call)
      }
    }
    call.send(part: part)
  }

  // MARK: Other reads

  /// Answers a transaction that changes nothing.
  func answer(_ call: GRPCCall, _ transaction: Transaction) {
    @Sendable func result(_ store: consuming Store) throws -> StoreAnswer {
      .result(try store.apply(.operation(.transaction(transaction))), at: store.revision)
    }
    guard transaction.readsSingleKeys else {
      return withSnapshot(for: call) { store, _, _ in
        try result(store)
      } then: { [service] in
        service.answer(call, $0)
      }
    }
    do {
      service.answer(call, try backend.withStore { try result(copy $0) })
    } catch {
      service.fail(call, error)
    }
  }

  /// Answers with a hash of all keys at a revision: equal on all members that have equal data.
  func answerHash(_ call: GRPCCall, at revision: Revision) {
    withSnapshot(for: call) { store, header, end in
      var request = RangeRequest(keys: KeyRange([0], end: [0]))
      request.revision = revision
      // FNV-1a, as it needs no table.
      var hash: UInt64 = 0xcbf2_9ce4_8422_2325
      func add(_ number: UInt64) { hash = (hash ^ number) &* 0x100_0000_01b3 }
      func add(_ bytes: Span<UInt8>) {
        add(UInt64(bytes.count))
        for place in bytes.indices { add(UInt64(bytes[place])) }
      }
      _ = try store.range(request) { fields, key, value in
        if end.hasCome.load(ordering: .relaxed) { throw GRPCStatus.stopped }
        for number in [fields.created, fields.id.revision, fields.version] { add(number) }
        add(key)
        add(value)
      }
      var writer = ProtobufWriter()
      writer.add(header)
      writer.add(2, UInt64(UInt32(truncatingIfNeeded: hash ^ hash >> 32)))
      writer.add(3, store.compacted)
      writer.add(4, revision == 0 ? store.revision : revision)
      return writer.bytes
    } then: {
      call.reply($0)
    }
  }

  // MARK: Other threads

  /// Tells another thread that its call has ended.
  private final class CallEnd: Sendable {
    let hasCome = Atomic(false)
  }

  /// Runs `work` on another thread with a snapshot, then `then` here if the call is still open.
  private func withSnapshot<Value: Sendable>(
    for call: GRPCCall,
    _ work: @escaping @Sendable (Store, ResponseHeader, CallEnd) throws -> Value,
    then: @escaping (Value) -> Void
  ) {
    guard call.isOpen else { return }
    guard running.count < Self.maxRunning else {
      return waiting.append { [self] in withSnapshot(for: call, work, then: then) }
    }
    let id = ObjectIdentifier(call)
    let end = CallEnd()
    running[id] = (call, nil)
    call.onEnd = { [self] in
      end.hasCome.store(true, ordering: .relaxed)
      running[id] = nil
      while running.count < Self.maxRunning, !waiting.isEmpty, !service.isStopped {
        waiting.removeFirst()()
      }
    }
    do {
      let store = try backend.withStore { try $0.snapshot() }
      let header = backend.header
      run(for: call, { try work(store, header, end) }, then: then)
    } catch {
      service.fail(call, error)
    }
  }

  private func run<Value: Sendable>(
    for call: GRPCCall, _ work: @escaping @Sendable () throws -> Value,
    then: @escaping (Value) -> Void
  ) {
    guard let loop = call.loop else { return }
    running[ObjectIdentifier(call)]?.lastSent = nil
    Self.threads.runIfActive(eventLoop: loop, work).assumeIsolated().whenComplete { [service] in
      guard call.isOpen else { return }
      do { then(try $0.get()) } catch { service.fail(call, error) }
    }
  }

  /// Ends the calls whose clients have stopped reading.
  func tick(at now: Instant) {
    self.now = now
    for (call, sent) in running.values where sent.map({ now > $0 + Self.idleTimeout }) == true {
      call.finish(
        GRPCStatus(4, "muster: the client read nothing for \(Self.idleTimeout.wholeSeconds) s"))
    }
  }
}

extension Store {
  /// Returns the whole answer to a request.
  fileprivate func answer(to request: RangeRequest, _ header: ResponseHeader) throws -> [UInt8] {
    var writer = ProtobufWriter()
    writer.add(header)
    let empty: [UInt8] = []
    writer.add(
      try range(request) { fields, key, value in
        writer.addRecord(2, fields, key, request.omitsValues ? empty.span : value)
      })
    return writer.bytes
  }
}

extension Transaction {
  fileprivate var readsSingleKeys: Bool {
    conditions.allSatisfy(\.keys.isSingle)
      && (success + failure).allSatisfy { operation in
        switch operation {
        case .range(let request): request.keys.isSingle
        case .transaction, .put, .delete: false
        }
      }
  }
}
