// Verifying and decoding events takes more than half of the time of folding them. A second thread
// therefore reads ahead in a long range of events.

import Dispatch
import EventLog
import Membership
import Synchronization

/// The queue between the thread that reads a range of events and the one that uses them.
final class ReadAhead: Sendable {
  private enum EventBatch: Sendable {
    case events([(RecordedEvent, ChainHash)])
    case end((any Error)?)
  }

  /// The number of events in a batch, and of batches that may wait.
  private static let size = 256
  private static let capacity = 4

  private let waiting = Mutex<[EventBatch]>([])
  private let isCancelled = Atomic(false)
  private let filled = DispatchSemaphore(value: 0)
  private let free = DispatchSemaphore(value: capacity)

  /// Calls `body` with the events of a range in order, until it returns false.
  /// - Throws: an error of reading or decoding, after the events before it; any error of `body`.
  static func forEach(
    of history: EventHistory, from first: UInt64, through last: UInt64,
    _ body: (RecordedEvent, ChainHash) throws -> Bool
  ) throws {
    let ahead = ReadAhead()
    DispatchQueue.global().async { ahead.read(history, from: first, through: last) }
    var hasEnded = false
    defer {
      // Wait until the other thread stops reading: the caller may then close the source.
      ahead.isCancelled.store(true, ordering: .relaxed)
      while !hasEnded {
        ahead.free.signal()
        if case .end = ahead.next() { hasEnded = true }
      }
    }
    while true {
      switch ahead.next() {
      case .events(let events):
        ahead.free.signal()
        for (event, hash) in events where try !body(event, hash) { return }
      case .end(let error):
        hasEnded = true
        if let error { throw error }
        return
      }
    }
  }

  private func next() -> EventBatch {
    filled.wait()
    return waiting.withLock { $0.removeFirst() }
  }

  private func put(_ batch: EventBatch) {
    waiting.withLock { $0.append(batch) }
    filled.signal()
  }

  private func read(_ history: EventHistory, from first: UInt64, through last: UInt64) {
    var events: [(RecordedEvent, ChainHash)] = []
    func flush() {
      free.wait()
      put(.events(events))
      events = []
    }
    do {
      try history.source.forEach(from: first, through: last) { entry, hash in
        events.append((try EventHistory.event(entry), hash))
        if events.count == Self.size { flush() }
        return !isCancelled.load(ordering: .relaxed)
      }
      flush()
      put(.end(nil))
    } catch {
      flush()
      put(.end(error))
    }
  }
}
