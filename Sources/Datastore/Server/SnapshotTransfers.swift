// Sends the records to nodes that need more than the log has, and receives them.
//
// The records travel as a copy of their file, in parts of which a few are on their way at a time.
// So other messages need not wait long behind them. Other threads read and write the parts, since
// a busy disk can hold them up for seconds.
//
// The damage of one node must not reach others. So the copy is examined while it travels, and its
// last byte, without which it cannot be used, waits for the result.

import Basics
import Datastore
import Logging
import NIOCore
import NIOPosix
import Raft
import Replication

/// A snapshot on its way to another node.
struct OutgoingSnapshot {
  let transfer: UInt64
  let directory: String
  /// Whether the copy is still being made or examined.
  var isPreparing = true
  /// Nil until the copy is complete, and if it failed.
  var file: SnapshotFile?
  var isReading = false
  var window = SendWindow()
  var sent = 0
  var received = 0
  /// When the receiver last reported progress.
  var lastProgress: Instant
}

/// A snapshot on its way to this node.
struct IncomingSnapshot {
  let transfer: UInt64
  let file: SnapshotFile
  var received = 0
  var written = 0
  /// Who waits for a receipt, while parts are written or the file is synced.
  var waitingSender: PeerID?
}

extension DatastoreNode {
  private static let partSize = 256 << 10
  /// A transfer without progress for so long has failed.
  private static let stallTimeout = Duration.seconds(15)
  /// For how long the log waits for a silent member that gets the records. Its size is limited too.
  private static let logRetention = Duration.seconds(600)
  /// The receiver syncs after so many bytes. Gigabytes at once would hold up its other syncs.
  private static let syncStep = 256 << 20

  // MARK: Sending

  /// Starts to send the records to a peer, unless that is under way.
  func sendSnapshot(to peer: PeerID) {
    guard outgoing[peer] == nil else { return }
    let transfer = host.randomNumber()
    let directory = directories.outgoing(transfer)
    outgoing[peer] = OutgoingSnapshot(
      transfer: transfer, directory: directory, lastProgress: host.clock())
    host.logger.info("sending the datastore's records to \(name(of: peer))")
    let records = records
    let loop = loop
    let examine = host.examine
    let node = NIOLoopBound(self, eventLoop: loop)
    copyThread.execute {
      let examination = Result {
        try RecordDirectories.create(directory)
        try records.copy(to: directory)
        let file = try SnapshotFile(reading: directory)
        loop.execute { node.value.copied(file, transfer, for: peer) }
        if let damage = try examine(directory) { throw DatastoreFault(damage) }
      }
      // `examined` gets the failure. A copy that cannot be removed only takes space.
      if case .failure = examination { try? RecordDirectories.remove(directory) }
      loop.execute { node.value.examined(examination, transfer, for: peer) }
    }
  }

  private func copied(_ file: SnapshotFile, _ transfer: UInt64, for peer: PeerID) {
    guard outgoing[peer]?.transfer == transfer else { return }
    outgoing[peer]?.file = file
    sendParts(to: peer)
  }

  private func examined(_ result: Result<Void, any Error>, _ transfer: UInt64, for peer: PeerID) {
    guard outgoing[peer]?.transfer == transfer else { return }
    outgoing[peer]?.isPreparing = false
    if case .failure(let error) = result {
      outgoing[peer]?.file = nil
      let fault = DatastoreFault(describing: error)
      if fault.cause == .damage { return stop(because: "\(fault)") }
      // The disk may be full. The next attempt begins once this one has stalled.
      return host.logger.error("cannot send the datastore's records: \(fault)")
    }
    outgoing[peer]?.lastProgress = host.clock()
    sendParts(to: peer)
  }

  private func sendParts(to peer: PeerID) {
    guard let state = outgoing[peer], let file = state.file, !state.isReading else { return }
    let released = state.isPreparing ? file.size - 1 : file.size
    let end = min(released, state.received + state.window.size)
    guard state.sent < end else { return }
    outgoing[peer]?.isReading = true
    outgoing[peer]?.sent = end
    let transfer = state.transfer
    let term = replica.raft.term
    let start = state.sent
    NIOThreadPool.singleton.runIfActive(eventLoop: loop) {
      try stride(from: start, to: end, by: Self.partSize).map { offset in
        let bytes = try file.read(at: offset, count: min(Self.partSize, end - offset))
        let part = DatastoreFrame.SnapshotPart(
          transfer: transfer, term: term, size: UInt64(file.size), offset: UInt64(offset),
          bytes: bytes[...])
        return DatastoreFrame.part(part).encoded()
      }
    }.assumeIsolated().whenComplete { [self] frames in
      guard !isStopped, outgoing[peer]?.transfer == transfer else { return }
      // Raft learns of a failed read as a failed transfer, and starts another.
      guard let frames = try? frames.get() else { return endSending(to: peer, failed: true) }
      outgoing[peer]?.isReading = false
      host.send(frames, peer)
      sendParts(to: peer)
    }
  }

  func receive(_ receipt: DatastoreFrame.SnapshotReceipt, from peer: PeerID) {
    guard let state = outgoing[peer], state.transfer == receipt.transfer, let file = state.file
    else { return }
    if receipt.hasFailed {
      // Its disk may be full.
      outgoing[peer]?.file = nil
      return
    }
    let received = min(file.size, Int(clamping: receipt.received))
    outgoing[peer]?.received = received
    outgoing[peer]?.window.note(received: received, at: host.clock())
    outgoing[peer]?.lastProgress = host.clock()
    if receipt.received >= UInt64(file.size) { return endSending(to: peer, failed: false) }
    sendParts(to: peer)
  }

  func endSending(to peer: PeerID, failed: Bool) {
    guard let state = outgoing.removeValue(forKey: peer) else { return }
    // A copy that cannot be removed only takes space.
    copyThread.execute { try? RecordDirectories.remove(state.directory) }
    step(.snapshotReported(peer, failed: failed))
  }

  /// Gives up transfers that make no progress.
  func endStalledTransfers(_ now: Instant) {
    for (peer, state) in outgoing
    where !state.isPreparing && now > state.lastProgress + Self.stallTimeout {
      endSending(to: peer, failed: true)
    }
    // A slow disk can take longer than the sender's timeout.
    if let incoming, let sender = incoming.waitingSender {
      acknowledge(incoming.transfer, min(incoming.written, incoming.file.size - 1), to: sender)
    }
  }

  /// Returns the entry after which the log has to stay. Otherwise a member that gets the records
  /// while clients write a lot would need them again and again.
  func neededIndex(_ now: Instant) -> Index? {
    let progress = replica.raft.progress
    for (peer, index) in catchingUp {
      let member = progress.first { $0.id == peer }
      if let member, member.match < flushedIndex,
        now < Instant(nanoseconds: member.lastContact ?? 0) + Self.logRetention
      {
        catchingUp[peer] = max(index, member.match)
      } else {
        catchingUp[peer] = nil
      }
    }
    return catchingUp.values.min()
  }

  // MARK: Receiving

  func receive(_ part: DatastoreFrame.SnapshotPart, from peer: PeerID) {
    if part.offset == 0 {
      do {
        try RecordDirectories.create(directories.incoming)
        incoming = IncomingSnapshot(
          transfer: part.transfer,
          file: try SnapshotFile(writing: directories.incoming, size: Int(clamping: part.size)))
        host.logger.info("receiving the datastore's records from \(name(of: peer))")
      } catch {
        return refuse(part.transfer, of: peer, error)
      }
    }
    guard let state = incoming, state.transfer == part.transfer,
      part.offset == UInt64(state.received), state.received + part.bytes.count <= state.file.size
    else { return }
    let end = state.received + part.bytes.count
    incoming?.received = end
    incoming?.waitingSender = peer
    copyThread.submit {
      try state.file.write(part.bytes, at: state.received)
      if end / Self.syncStep > state.received / Self.syncStep { try state.file.sync() }
    }.hop(to: loop).assumeIsolated().whenComplete { [self] result in
      guard !isStopped, incoming?.transfer == state.transfer else { return }
      if case .failure(let error) = result { return refuse(state.transfer, of: peer, error) }
      incoming?.written = end
      if end == state.file.size { return complete(state, from: peer, term: part.term) }
      if incoming?.received == end { incoming?.waitingSender = nil }
      acknowledge(state.transfer, end, to: peer)
    }
  }

  private func refuse(_ transfer: UInt64, of peer: PeerID, _ error: any Error) {
    host.logger.error("cannot receive the datastore's records: \(error)")
    incoming = nil
    let receipt = DatastoreFrame.SnapshotReceipt(transfer: transfer, received: 0, hasFailed: true)
    host.send([DatastoreFrame.receipt(receipt).encoded()], peer)
  }

  private func acknowledge(_ transfer: UInt64, _ received: Int, to peer: PeerID) {
    let receipt = DatastoreFrame.SnapshotReceipt(transfer: transfer, received: UInt64(received))
    host.send([DatastoreFrame.receipt(receipt).encoded()], peer)
  }

  /// Reads where the received records stand, and offers them to the replica.
  private func complete(_ state: IncomingSnapshot, from peer: PeerID, term: Term) {
    let directory = directories.incoming
    let loop = loop
    let node = NIOLoopBound(self, eventLoop: loop)
    recordThread.execute {
      let position = Result { () throws -> DatastorePosition? in
        try state.file.sync()
        let records = try RecordStore(directory: directory)
        defer { records.close() }
        try records.removeMark()
        return try records.restored().map { try DatastorePosition(decoding: $0.position) }
      }
      loop.execute { node.value.received(position, state, from: peer, term: term) }
    }
  }

  private func received(
    _ position: Result<DatastorePosition?, any Error>, _ state: IncomingSnapshot,
    from peer: PeerID, term: Term
  ) {
    guard !isStopped, incoming?.transfer == state.transfer else { return }
    guard case .success(let position?) = position else {
      host.logger.error("the records that \(name(of: peer)) sent cannot be used")
      incoming = nil
      return
    }
    incoming?.waitingSender = nil
    acknowledge(state.transfer, state.file.size, to: peer)
    step(.message(Message(from: peer, to: options.node, term: term, .snapshot(Snapshot(position)))))
  }

  /// Replaces the records with the received ones, then lets the log continue after them.
  func install(_ job: AppendJob) {
    incoming = nil
    let directories = directories
    let loop = loop
    let node = NIOLoopBound(self, eventLoop: loop)
    recordThread.execute {
      let result = Result { () throws -> (RecordStore, RecordsSize, DatastorePosition, Store) in
        let records = try directories.install(directories.incoming)
        guard let restored = try records.restored() else {
          throw DatastoreFault("the received records are empty")
        }
        return (
          records, try records.size(), try DatastorePosition(decoding: restored.position),
          try Store(disk: records, summary: restored.summary)
        )
      }
      loop.execute { node.value.installed(result, job) }
    }
  }
}

extension Snapshot {
  /// The state at a position, whose data is sent apart from it.
  init(_ position: DatastorePosition) {
    self.init(
      index: position.index, term: position.term, configuration: position.configuration)
  }
}
