import Platform
package import Raft
import Synchronization

/// The durable storage of a node: entries, hard state, chain hashes, checkpoints and the boot
/// number. New entries are durable in a journal first. LMDB gets them a moment later, with
/// everything else that changes, in one transaction.
///
/// One thread writes. It puts all queued writes into one transaction, and a write succeeds only
/// once it is durable. Reads are short transactions on any thread, and another process may open the
/// same directory `.readOnly` at any time. Payloads are opaque. Only uncommitted entries can be
/// replaced. The whole history is kept: only tests remove its beginning (`LogWrite.base`).
///
/// Every entry is verified against its chain hash when it is read, so a flipped bit is an error and
/// never an event.
///
/// LMDB has no checksums, so opening compares it with two files beside it: the identity file and
/// the `VoteFile`. Differences from the latter are in `findings`.
package final class EventLog: StableLog, Sendable {
  package enum Mode: Sendable {
    /// For the node itself. The caller ensures that only one process does this at a time.
    case readWrite
    /// For other processes, whether the node runs or not. Only reader slots are written.
    case readOnly
  }

  package let directory: String
  package let mode: Mode
  package let identity: LogIdentity
  /// A number that every `.readWrite` opening increments. Peers recognize a log that was rolled
  /// back or cloned by a number that they have seen before.
  package let bootNumber: UInt64
  /// The differences between log and vote file at opening; empty if `.readOnly`.
  package let findings: [StartupFinding]
  let store: LogStore
  let shared: SharedTip
  private let writer: LogWriter?

  private init(
    mode: Mode, identity: LogIdentity, store: LogStore, shared: SharedTip,
    start: (boot: UInt64, findings: [StartupFinding]), writer: LogWriter?
  ) {
    directory = store.directory
    self.mode = mode
    self.identity = identity
    self.store = store
    self.shared = shared
    bootNumber = start.boot
    findings = start.findings
    self.writer = writer
  }

  deinit { close() }

  /// The default maximum size of `data.mdb`, in bytes.
  package static let defaultMapSize = 16 << 30

  /// Opens a log, after every check that does not depend on its pages. `.readWrite` durably
  /// increments the boot number.
  /// - Parameters:
  ///   - directory: the directory given to `create`.
  ///   - identity: the expected identity; nil to accept any.
  ///   - mapSize: the maximum size of `data.mdb`, in bytes.
  /// - Throws: `LogError`: `.damaged`, `.foreign`, `.permission`, `.inUse` (open in this process),
  ///   `.diskFull` or `.syncFailed` (when the boot number is written).
  package static func open(
    directory: String, mode: Mode, expecting identity: LogIdentity? = nil,
    mapSize: Int = defaultMapSize
  ) throws(LogError) -> EventLog {
    let files = LogFiles(directory: directory)
    let found = try files.readIdentity()
    if let identity, !found.isSameLog(as: identity) {
      throw LogError(
        .foreign, operation: "open", subject: directory,
        text: "it is the log of node \(hex(found.node)) of cluster \(hex(found.cluster)) from "
          + "index \(found.firstIndex), not of node \(hex(identity.node)) of cluster "
          + "\(hex(identity.cluster)) from index \(identity.firstIndex)")
    }
    try files.checkData()
    let store = try LogStore(files: files, mode: mode, identity: found, mapSize: mapSize)
    let tip = try store.tip()
    let shared = SharedTip(tip)
    guard mode == .readWrite else {
      let boot = try store.bootNumber()
      return EventLog(
        mode: mode, identity: found, store: store, shared: shared, start: (boot, []), writer: nil)
    }
    let slots = try VoteFileHandle(path: files.voteFile)
    let start = try store.start(voteFile: slots, shared: shared)
    files.restoreBallast()
    let writer = try LogWriter(store: store, voteFile: slots, shared: shared)
    return EventLog(
      mode: mode, identity: found, store: store, shared: shared, start: start, writer: writer)
  }

  /// Finishes the queued writes, ends the writer thread and closes the files. Later writes fail,
  /// later reads find nothing.
  package func close() {
    writer?.finish()
    store.environment.close()
  }

  // MARK: Writing

  /// Queues a write, whose `completion` gets the result. Blocks while 1024 writes, or 32 MiB, are
  /// queued.
  ///
  /// After `.diskFull` all later writes fail too, even if they would fit, because writes build on
  /// one another. Call `resume()`, then submit all failed writes again in their order. Any other
  /// error is final.
  package func submit(_ write: LogWrite) {
    guard let writer else {
      write.completion(
        .failure(
          LogError(
            .permission, operation: "write", subject: directory, text: "it is open read-only")))
      return
    }
    writer.submit(write)
  }

  /// Makes the log accept writes again after `.diskFull`.
  package func resume() { writer?.resume() }

  /// The error that ended writing for good; nil while the log works. Damage counts too if it is
  /// found by a read that cannot throw.
  package var failure: LogError? { shared.failure }

  // MARK: Reading (StableLog)

  package var firstIndex: Index { tip.base.index + 1 }
  package var lastIndex: Index { tip.lastIndex }
  package var lastTerm: Term { tip.lastTerm }
  /// Term, vote and commit index; in the writing process, as of the last completed write.
  package var hardState: HardState { tip.hardState }

  /// The bounds of the log: from memory in the writing process, else from the disk.
  package var tip: LogTip {
    if mode == .readWrite { return shared.tip }
    return recordingFailure { () throws(LogError) in try store.tip() } ?? shared.tip
  }

  package func term(at index: Index) -> Term? {
    recordingFailure { () throws(LogError) in try store.term(at: index) } ?? nil
  }

  package func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]? {
    recordingFailure { () throws(LogError) in
      try store.entries(from: index, to: end, maxBytes: maxBytes)
    } ?? nil
  }

  /// Always nil: the whole log is kept, so every member can be sent entries.
  package func snapshot() -> Snapshot? { nil }

  // MARK: Reading more

  /// Returns the chain hash at an index, `firstIndex - 1` included; nil if there is no entry.
  package func chainHash(at index: Index) throws(LogError) -> ChainHash? {
    try store.chainHash(at: index)
  }

  /// Returns the last checkpoint written as `LogWrite.newest`; nil if there is none.
  package func newestCheckpoint() throws(LogError) -> Checkpoint? {
    try store.withNewestCheckpoint { Checkpoint(index: $0, bytes: $1.bytes()) }
  }

  /// Returns the index of that checkpoint, without its bytes.
  package func newestCheckpointIndex() throws(LogError) -> Index? {
    try store.withNewestCheckpoint { index, _ in index }
  }

  /// Returns the last permanent checkpoint at or before `index`; nil if there is none.
  package func lastCheckpoint(atOrBefore index: Index) throws(LogError) -> Checkpoint? {
    try store.withCheckpoint(atOrBefore: index) { Checkpoint(index: $0, bytes: $1.bytes()) }
  }

  /// Returns the index of the last permanent checkpoint at or before `index`, without its bytes.
  package func checkpointIndex(atOrBefore index: Index) throws(LogError) -> Index? {
    try store.withCheckpoint(atOrBefore: index) { index, _ in index }
  }

  /// Returns the value last written under a name in `LogWrite.facts`.
  package func value(named name: String) throws(LogError) -> [UInt8]? { try store.fact(name) }

  /// Calls `body` with each entry from `first` through `last`, or to the end of the log. Each entry
  /// is verified against the hash of the one before.
  ///
  /// `body` returns whether to go on. It runs outside of any transaction, so it may take its time.
  /// If uncommitted entries are replaced meanwhile, this throws.
  /// - Parameter batch: the number of entries to read at a time.
  /// - Throws: `LogError` if reading fails, or what `body` throws.
  package func forEach(
    from first: Index, through last: Index = .max, batch: Int = 256,
    _ body: (Entry) throws -> Bool
  ) throws {
    try forEach(from: first, through: last, batch: batch) { entry, _ in try body(entry) }
  }

  /// Does the same, and also passes each entry's chain hash.
  package func forEach(
    from first: Index, through last: Index = .max, batch: Int = 256,
    _ body: (Entry, ChainHash) throws -> Bool
  ) throws {
    var next = max(first, firstIndex)
    var hash: ChainHash?
    var found: [(entry: Entry, hash: ChainHash)] = []
    while next <= last {
      let end = next.addingReportingOverflow(Index(batch))
      let limit = min(end.overflow ? .max : end.partialValue, last == .max ? .max : last + 1)
      found.removeAll(keepingCapacity: true)
      var damage: LogError?
      do throws(LogError) {
        _ = try store.forEachEntry(from: next, to: limit, maxBytes: 1 << 20, after: hash) {
          found.append(($0, $1))
        }
      } catch {
        damage = error
      }
      // Entries before the damage are still passed on.
      for (entry, hash) in found where try !body(entry, hash) { return }
      if let damage { throw damage }
      guard let newest = found.last else { return }
      next = newest.entry.index + 1
      hash = newest.hash
    }
  }

  /// Runs a read for a caller that cannot throw. An error is recorded in `failure` instead.
  private func recordingFailure<R>(_ body: () throws(LogError) -> R) -> R? {
    do throws(LogError) {
      return try body()
    } catch {
      shared.fail(error)
      return nil
    }
  }
}

func hex(_ number: UInt64) -> String { String(number, radix: 16) }

/// The durable end of the log and the final error, as published by the writer thread.
final class SharedTip: Sendable {
  private struct State {
    var tip: LogTip
    var failure: LogError?
  }
  private let state: Mutex<State>

  init(_ tip: LogTip) { state = Mutex(State(tip: tip)) }

  var tip: LogTip { state.withLock { $0.tip } }
  var failure: LogError? { state.withLock { $0.failure } }
  func publish(_ tip: LogTip) { state.withLock { $0.tip = tip } }
  /// Records the final error. The first one is kept.
  func fail(_ fault: LogError) {
    state.withLock { if $0.failure == nil { $0.failure = fault } }
  }
}
