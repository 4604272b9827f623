// Follows the log of the local node as it grows, through restarts of the agent. A recovery or a
// repair replaces the log's files, and a recovery may also drop the newest events.

import Basics
import EventLog
import Membership
package import Platform
package import Replay

/// Hands out the new events of a node's log.
package struct LogFollower {
  private let directory: DataDirectory
  private let note: (String) -> Void
  private let clock: any ServiceClock
  private let cluster: ClusterID
  private var log: EventLog?
  /// The inode of the open log's `data.mdb`; nil until the follower has opened the log itself.
  private var inode: UInt64?
  /// The last event that was handed out.
  private var last: (index: UInt64, hash: ChainHash?, time: Timestamp)

  /// Continues after the history of a reader, and takes over its log.
  /// - Parameter note: gets sentences for the operator.
  package init(
    _ directory: DataDirectory, after reader: HistoryReader, clock: any ServiceClock,
    note: @escaping (String) -> Void
  ) throws {
    self.directory = directory
    self.note = note
    self.clock = clock
    cluster = reader.history.source.cluster
    log = reader.log
    last = try Self.end(of: reader.history)
  }

  /// Waits for new events.
  /// - Returns: a history, and the first index that is new; nil if no more events can follow.
  package mutating func next() async throws -> (history: EventHistory, from: UInt64)? {
    while true {
      let position = try await position()
      if let position, position.cluster != cluster.description {
        note(
          "this node is in another cluster now (\(position.cluster)); the history of "
            + "\(cluster) ends here at index \(last.index)")
        return nil
      }
      if position != nil { try openCurrentLog() }
      if let log {
        let history = EventHistory(
          LogSource(log, applied: position?.applied, name: directory.path))
        if let from = try firstNewIndex(in: history) {
          last = try Self.end(of: history)
          return (history, from)
        }
      }
      guard await clock.sleep(.milliseconds(position == nil ? 250 : 10)) else { return nil }
    }
  }

  /// Waits for the agent to apply a new event; nil if it does not answer.
  private func position() async throws -> LogPosition? {
    do {
      // A log that replaces this one may stay shorter, so the wait is short, too.
      return try await LocalClient(directory).call(
        API.log.with(.after, last.index).with(.wait, 5), timeout: .seconds(15))
    } catch is NotRunning {
      return nil
    } catch let error as APIError where error.exitCode == .timedOut {
      return nil
    }
  }

  private mutating func openCurrentLog() throws {
    guard let current = FileStatus(directory.log + "/data.mdb")?.inode, current != inode
    else { return }
    log?.close()
    log = try GuardedLogReader.open(directory.log)
    inode = current
  }

  /// Returns nil if the history has nothing new, as while the node fetches its log again.
  private func firstNewIndex(in history: EventHistory) throws -> UInt64? {
    if history.head >= last.index, try history.source.chainHash(at: last.index) == last.hash {
      return history.head > last.index ? last.index + 1 : nil
    }
    if let recovery = try history.state(at: history.head).recovery, recovery.index <= last.index,
      try history.event(at: recovery.index).envelope.time > last.time
    {
      note(
        "the cluster was recovered without the events \(recovery.index)..\(last.index); other "
          + "events take these indexes")
      return recovery.index
    }
    guard history.head >= last.index else { return nil }
    throw Failure(
      "the log of this node was replaced by one with other events up to index \(last.index). "
        + "Read it anew: muster events --follow\(directory.option)")
  }

  private static func end(of history: EventHistory) throws -> (UInt64, ChainHash?, Timestamp) {
    let head = history.head
    let time = head < history.first ? .epoch : try history.event(at: head).envelope.time
    return (head, try history.source.chainHash(at: head), time)
  }
}
