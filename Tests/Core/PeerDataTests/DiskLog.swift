import EventLog
import Foundation
import Raft
import Synchronization

/// The log of production, in a temporary directory. Every job goes through the writer's queue and
/// is synced; its entries and hard state are one write.
final class DiskLog: TraceLog {
  let applied: AppliedSnapshot
  private let directory: String
  private let log: EventLog
  private let identity: LogIdentity
  /// The error of the first failed write.
  private let writeError = Mutex<LogError?>(nil)

  init(_ start: Snapshot?, node: PeerID) throws(LogError) {
    applied = AppliedSnapshot(start)
    directory = NSTemporaryDirectory() + "/peer-data-" + UUID().uuidString
    let base = LogBase(index: start?.index ?? 0, term: start?.term ?? 0, chainHash: .genesis)
    identity = LogIdentity(cluster: 1, node: node, firstIndex: base.index + 1)
    try EventLog.create(directory: directory, identity: identity, base: base)
    log = try EventLog.open(directory: directory, mode: .readWrite, expecting: identity)
  }

  deinit {
    log.close()
    try? FileManager.default.removeItem(atPath: directory)
  }

  var firstIndex: Index { log.firstIndex }
  var lastIndex: Index { log.lastIndex }
  func term(at index: Index) -> Term? { log.term(at: index) }
  func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]? {
    log.entries(from: index, to: end, maxBytes: maxBytes)
  }
  var allEntries: [Entry] { entries(from: firstIndex, to: .max, maxBytes: .max) ?? [] }

  func store(_ job: AppendJob) {
    let base = job.snapshot.map {
      LogBase(index: $0.index, term: $0.term, chainHash: .genesis)
    }
    // Compacted entries stay compacted.
    let first = log.firstIndex
    let entries = base == nil ? job.entries.filter { $0.index >= first } : []
    write(LogWrite(base: base, entries: entries, hardState: job.hardState))
  }

  func compact(to index: Index) -> Bool {
    guard index >= firstIndex, let term = term(at: index),
      let hash = try? log.chainHash(at: index)
    else { return false }
    write(LogWrite(base: LogBase(index: index, term: term, chainHash: hash)))
    return true
  }

  private func write(_ write: LogWrite) {
    let done = DispatchSemaphore(value: 0)
    var write = write
    write.completion = { [self] result in
      if case .failure(let error) = result { writeError.withLock { $0 = $0 ?? error } }
      done.signal()
    }
    log.submit(write)
    done.wait()
  }

  /// Returns what is wrong with the log, as it reports itself or as a reader of its files finds;
  /// nil if nothing is.
  func problem() throws -> String? {
    if let error = writeError.withLock({ $0 }) ?? log.failure { return error.description }
    let tip = log.tip
    let entries = allEntries
    log.close()
    let again = try EventLog.open(directory: directory, mode: .readOnly, expecting: identity)
    defer { again.close() }
    if let damage = try again.verify().damage { return damage.description }
    if again.tip != tip { return "reopened, it ends at \(again.tip), not at \(tip)" }
    let found = again.entries(from: again.firstIndex, to: .max, maxBytes: .max) ?? []
    return found == entries ? nil : "reopened, it has other entries"
  }
}
