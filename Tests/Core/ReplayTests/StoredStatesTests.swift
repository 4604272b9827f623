// States that a log stores: close to every index, small and correct.

import Basics
import EventLog
import Foundation
import Membership
import Raft
import Replay
import Replication
import TestSupport
import Testing

@Suite("Stored states")
struct StoredStatesTests {
  /// A long history: many invitations, then an API server that changes, with an occasional
  /// invitation.
  private func story(_ count: Int) throws -> HistoryBuilder {
    var story = try HistoryBuilder.sample()
    while story.entries.count < count {
      let number = UInt64(story.entries.count)
      if number.isMultiple(of: 500) || number < 200 {
        story.append(
          .tokenIssued(
            TokenIssued(
              id: TokenID(number), secrets: [.init(hash: digest(2, Int(number)), roles: [.worker])],
              uses: 1, expires: story.now + .seconds(60))))
      } else {
        story.append(
          .endpointRefreshed(
            EndpointRefreshed(
              node: NodeID(1), endpoints: record(1).endpoints,
              apiserverReady: number.isMultiple(of: 2), version: "0.1.0")))
      }
      // Only some of the states in between are needed.
      if number > 100, !number.isMultiple(of: 97) { story.states[Int(number)] = Cluster() }
    }
    return story
  }

  /// Writes that history to a log in a temporary directory.
  private func withLog(of count: Int, _ body: (HistoryBuilder, String) throws -> Void) throws {
    let story = try story(count)
    try withTemporaryDirectory { directory in
      let path = directory.appending(path: "log").path
      try story.history.restore(to: path)
      try body(story, path)
    }
  }

  @Test("In a restored log, every state is the original one")
  func near() throws {
    try withLog(of: 9_000) { story, path in
      let log = try EventLog.open(directory: path, mode: .readOnly)
      defer { log.close() }
      let source = LogSource(log)
      let history = EventHistory(source)
      let stored = try source.storedStateIndexes()
      #expect(stored.count >= 3)
      for index in stored {
        let kept = try #require(try log.lastCheckpoint(atOrBefore: index))
        #expect(kept.index == index || index == stored.last)
      }
      // Whole states, differences from these, and differences from differences.
      #expect(try Set(stored.map { try depth(log, $0) }) == [0, 1, 2])
      for index in stride(from: 97, to: story.entries.count, by: 97) {
        #expect(try history.state(at: UInt64(index)) == story.states[index].withoutCommands)
      }
      let newest = try #require(source.newestState())
      #expect(newest.remembersCommands)
      #expect(newest.lastIndex + 2 * StoredStates.spacing > history.head)
      let rebuilt = try Rebuild(history)
      #expect(rebuilt.difference == nil && rebuilt.storedStates == stored.count)
    }
  }

  /// Returns how many other states are needed to read one.
  private func depth(_ log: EventLog, _ index: UInt64) throws -> Int {
    let kept = try #require(try log.lastCheckpoint(atOrBefore: index))
    guard let base = try StoredState.base(of: kept.bytes) else { return 0 }
    return try depth(log, base) + 1
  }

  @Test("An unreadable stored state only costs time")
  func damaged() throws {
    try withLog(of: 5_000) { story, path in
      let log = try EventLog.open(directory: path, mode: .readWrite)
      let whole = try #require(try log.lastCheckpoint(atOrBefore: 2_500))
      var bytes = whole.bytes
      bytes[bytes.count / 2] ^= 1
      log.submit(
        LogWrite(
          checkpoint: Checkpoint(index: whole.index, bytes: bytes),
          newest: Checkpoint(index: 4_900, bytes: [2, 4])))
      log.close()
      let damaged = try EventLog.open(directory: path, mode: .readOnly)
      defer { damaged.close() }
      let history = EventHistory(LogSource(damaged))
      for index in [2_425, 4_850, 4_947] {
        #expect(try history.state(at: UInt64(index)) == story.states[index].withoutCommands)
      }
      let source = LogSource(damaged)
      #expect(source.newestState() == nil)
      let stored = try source.storedStateIndexes()
      let rebuilt = try Rebuild(history)
      let readable = try stored.filter { try source.checkpoint(atOrBefore: $0)?.lastIndex == $0 }
      // Differences from the damaged state cannot be read either.
      #expect(readable.count + 1 < stored.count)
      #expect(rebuilt.difference == nil && rebuilt.storedStates == readable.count)
      #expect(rebuilt.unreadableStates == stored.count - readable.count)
    }
  }

  @Test("A rebuild finds a valid stored state that does not match its events")
  func wrong() throws {
    try withLog(of: 5_000) { story, path in
      let log = try EventLog.open(directory: path, mode: .readWrite)
      let history = EventHistory(LogSource(log))
      let index = try #require(try log.checkpointIndex(atOrBefore: 2_500))
      let sound = try history.state(at: index)
      var wrong = try history.state(at: index - 1)
      let other = try history.event(at: index - 1)
      #expect(
        wrong.evolve(RecordedEvent(index: index, term: other.term, envelope: other.envelope)) == nil
      )
      #expect(wrong != sound)
      let whole = StoredState.whole(wrong.packed())
      log.submit(LogWrite(checkpoint: Checkpoint(index: index, bytes: whole)))
      log.close()
      let odd = try EventLog.open(directory: path, mode: .readOnly)
      defer { odd.close() }
      let rebuilt = try Rebuild(EventHistory(LogSource(odd)))
      #expect(rebuilt.difference?.contains("stored at index \(index) is not") == true)
    }
  }

  @Test("A damaged key in the tables never leads to a wrong state")
  func keys() throws {
    try withLog(of: 9_000) { story, path in
      let file = URL(filePath: path).appending(path: "data.mdb")
      let sound = try Data(contentsOf: file)
      var right = 0
      for index: UInt64 in Search.size(short: [4_000], full: [2_000, 4_000, 8_000]) {
        // The key's size is stored before it.
        let key = Data([8, 0]) + withUnsafeBytes(of: index.bigEndian) { Data($0) }
        var from = sound.startIndex
        while let found = sound.range(of: key, in: from..<sound.endIndex) {
          from = found.upperBound
          for (byte, bit) in Search.size(short: [(8, 3)], full: [(8, 0), (8, 3), (9, 4), (3, 1)]) {
            var data = sound
            data[found.lowerBound + byte] ^= UInt8(1 << bit)
            try data.write(to: file)
            guard let log = try? EventLog.open(directory: path, mode: .readOnly) else { continue }
            defer { log.close() }
            let source = LogSource(log)
            let history = EventHistory(source)
            _ = try source.storedStateIndexes()
            for index in [97, 1_940, 2_037, 4_074, 8_051, 8_924] {
              guard let state = try? history.state(at: UInt64(index)) else { continue }
              #expect(state == story.states[index].withoutCommands)
              right += 1
            }
            _ = try? Rebuild(history)
          }
        }
      }
      #expect(right > Search.size(short: 5, full: 100))
    }
  }

  @Test("Permanent states take little space and are close to each other, however the state grows")
  func cost() throws {
    for tokensAtOnce in [0, 1, 5, 20, 40] {
      var states = StoredStates()
      var kept = UInt64(0)
      var bytes = 0
      var written = UInt64(0)
      var tokens: [Token] = []
      let last: UInt64 = 60_000
      for index in stride(from: 500, through: last, by: 500) {
        for number in 0..<tokensAtOnce {
          tokens.append(
            Token(
              issued: TokenIssued(
                id: TokenID(index + UInt64(number)), secrets: [], uses: 1, expires: nil),
              index: index, time: Timestamp(milliseconds: 0), actor: "root@n1"))
        }
        guard states.isDue(at: index) else { continue }
        let state = Cluster(
          id: ClusterID(7), incarnation: 1, formed: Timestamp(milliseconds: 0), tokens: tokens,
          lastIndex: index)
        let writes = states.store(state)
        if let newest = writes.newest {
          #expect(newest.index == index)
          #expect(written == 0 || index >= written + StoredStates.spacing)
          written = index
        }
        guard let checkpoint = writes.kept else { continue }
        // States are as close as allowed; if very much changes, a little farther apart.
        let size = UInt64(state.packed().size)
        let due = max(StoredStates.spacing, size / 1000) + 500
        #expect(index - kept <= (tokensAtOnce > 20 ? due + size / 10 : due))
        bytes += checkpoint.bytes.count
        kept = index
      }
      #expect(kept > 0 && written > 0)
      #expect(UInt64(bytes) <= 10 * last)
    }
  }

  @Test("A reopened log continues with the states that it stores")
  func reopened() {
    let states = StoredStates(after: Checkpoint(index: 70_000, bytes: []), kept: 69_000)
    #expect(!states.isDue(at: 70_001))
    #expect(states.isDue(at: 70_000 + StoredStates.spacing))
    // If the table names an impossible index, no more permanent states are kept, and nothing else
    // is lost.
    for kept in [90_000, UInt64.max] {
      var odd = StoredStates(after: Checkpoint(index: 70_000, bytes: []), kept: kept)
      let writes = odd.store(
        Cluster(
          id: ClusterID(7), incarnation: 1, formed: Timestamp(milliseconds: 0), lastIndex: 80_000))
      #expect(writes.kept == nil && writes.newest?.index == 80_000)
    }
  }
}
