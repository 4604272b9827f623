// The state at any index, and any part of the events, are what they were originally.

import Basics
import EventLog
import Membership
import Projections
import Raft
import Replay
import Replication
import Testing

@Suite struct StateTests {
  @Test("The state at every index is the original one, with or without stored states")
  func everyIndex() throws {
    let story = try HistoryBuilder.sample()
    var source = story.source
    for stored in [[], [3, 9, 20]] as [[Int]] {
      source.stored = [:]
      for index in stored { source.stored[UInt64(index)] = story.states[index] }
      let history = EventHistory(source)
      for index in story.states.indices {
        let bare = try history.state(at: UInt64(index))
        #expect(bare == story.states[index].withoutCommands)
        let now = story.states[index].lastTime
        #expect(
          ReplayedViews.texts(bare, now: now).map(\.text)
            == ReplayedViews.texts(story.states[index], now: now).map(\.text))
      }
    }
  }

  @Test("A walk provides each event with the states around it")
  func walk() throws {
    let story = try HistoryBuilder.sample()
    var seen: [UInt64] = []
    try story.history.walk(from: 4, through: 17) { event, before, after in
      #expect(before == story.states[Int(event.index) - 1].withoutCommands)
      #expect(after == story.states[Int(event.index)].withoutCommands)
      seen.append(event.index)
      return true
    }
    #expect(seen == Array(4...17))
  }

  @Test("Any part of the lines, in any order, is a part of all lines", arguments: [true, false])
  func parts(_ stores: Bool) throws {
    let story = try HistoryBuilder.sample()
    var source = story.source
    if stores { source.stored[11] = story.states[11] }
    let history = EventHistory(source)
    let all = try history.lines().map(\.document)
    #expect(all.count == story.entries.count)
    for limit in [1, 3, all.count, all.count + 5] {
      #expect(try history.lines(limit: limit).map(\.document) == Array(all.suffix(limit)))
      #expect(
        try history.lines(limit: limit, newest: false).map(\.document) == Array(all.prefix(limit)))
      #expect(
        try history.lines(limit: limit, reversed: true).map(\.document)
          == Array(all.reversed().prefix(limit)))
    }
    let nodes = try history.lines(EventFilter(types: EventFilter.types(named: "node"))).map(
      \.document)
    #expect(
      try history.lines(EventFilter(types: EventFilter.types(named: "node")), limit: 2).map(
        \.document)
        == Array(nodes.suffix(2)))
    #expect(
      try history.lines(EventFilter(from: 5, to: 8)).map(\.document) == Array(all[4..<8]))
  }

  @Test("A reader that follows by index reads every event once")
  func following() throws {
    let story = try HistoryBuilder.sample()
    for step in [1, 2, 7] {
      var reader = EventReader()
      var read: [JSONValue] = []
      var last = 0
      while last < story.entries.count {
        let next = min(last + step, story.entries.count)
        let history = EventHistory(MemorySource(Array(story.entries[..<next])))
        try reader.lines(EventFilter(from: UInt64(last) + 1), of: history) {
          read.append($0.document)
        }
        last = next
      }
      #expect(try read == story.history.lines().map(\.document))
    }
  }

  @Test("An event of a newer version stops the reading, and the error says what is needed")
  func unknownEvent() throws {
    var story = try HistoryBuilder.sample()
    let last = story.entries.count
    // Field 45 of the envelope is format.raised, which this version only knows by name.
    story.entries[last - 1].payload = [0xea, 0x02, 0x00]
    let history = story.history
    #expect(
      try history.state(at: UInt64(last) - 1) == story.states[last - 1].withoutCommands)
    let error = #expect(throws: HistoryError.self) { try history.state(at: UInt64(last)) }
    #expect(error?.index == UInt64(last))
    #expect(error?.description.contains("format.raised") == true)
    #expect(error?.description.contains("newer version") == true)
  }

  @Test("A state stored at the wrong index is skipped")
  func misplaced() throws {
    let story = try HistoryBuilder.sample()
    var source = story.source
    source.stored = [5: story.states[9], 12: story.states[12]]
    let history = EventHistory(source)
    for index in [5, 6, 8, 11, 12, 14] {
      #expect(try history.state(at: UInt64(index)) == story.states[index].withoutCommands)
    }
    let rebuilt = try Rebuild(history)
    #expect(rebuilt.difference == nil && rebuilt.storedStates == 1)
    #expect(rebuilt.unreadableStates == 1 && rebuilt.unreadable?.contains("1 stored state") == true)
  }

  @Test("A rebuild matches correct stored states, and finds a wrong one")
  func rebuild() throws {
    let story = try HistoryBuilder.sample()
    var source = story.source
    source.stored = [5: story.states[5], 12: story.states[12]]
    var good = try Rebuild(EventHistory(source))
    #expect(good.difference == nil && good.storedStates == 2)
    #expect(good.state == story.cluster)
    good.compare(with: StateDigests(story.cluster))
    #expect(good.difference == nil)

    var wrong = story.states[12]
    let again = RecordedEvent(
      index: 13, term: wrong.term,
      envelope: Envelope(
        time: wrong.lastTime, command: CommandID(high: 1, low: 1), fingerprint: 0, actor: "n1",
        event: .nodeSuspected(NodeSuspected(node: NodeID(1)))))
    #expect(wrong.evolve(again) == nil)
    source.stored[13] = wrong
    let bad = try Rebuild(EventHistory(source))
    #expect(bad.difference?.contains("index 13") == true)
    #expect(bad.difference?.contains("agreed at index 12") == true)
    // Two logs with the same hashes: their states are compared nevertheless.
    let differs = try HistoryDifference(EventHistory(source), 13, story.history, 13)
    #expect(!differs.isEmpty && differs.text.contains("WRONG"), "\(differs.text)")
    #expect(differs.changes?.contains { $0.path == "nodes.n1.suspectedSince" } == true)
    let same = try HistoryDifference(EventHistory(story.source), 13, story.history, 13)
    #expect(same.isEmpty && same.contradiction == nil)

    var other = try Rebuild(story.history)
    let live = StateDigests(
      index: story.cluster.lastIndex,
      entries: StateDigests(story.cluster).entries.map {
        .init(name: $0.name, digest: $0.name == "state" ? "0" : $0.digest)
      })
    other.compare(with: live)
    #expect(other.difference?.hasSuffix(": state") == true)
  }
}
