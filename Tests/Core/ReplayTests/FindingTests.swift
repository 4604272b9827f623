// The events that diff and bisect list, and the errors for invalid questions.

import Basics
import EventLog
import Membership
import Raft
import Replay
import Testing

@Suite("Findings")
struct FindingTests {
  private func refusal<R>(_ body: () throws -> R) -> HistoryQueryError? {
    #expect(throws: HistoryQueryError.self) { _ = try body() }
  }

  private func indexes(_ lines: [EventLine]) -> [UInt64] { lines.map(\.recorded.index) }

  @Test("Between moments of two histories that agree, events are listed from the longer one")
  func oneChain() throws {
    let story = try HistoryBuilder.sample()
    let whole = story.history
    let part = EventHistory(MemorySource(Array(story.entries.prefix(9))))
    for (a, i, b, j) in [(part, 9, whole, 14), (whole, 14, part, 9), (whole, 14, part, 3)]
      as [(EventHistory, UInt64, EventHistory, UInt64)]
    {
      let low = min(i, j)
      let high = max(i, j)
      let difference = try HistoryDifference(a, i, b, j)
      #expect(indexes(difference.events) == Array(low + 1...high))
      let moments = try HistoryDifference(whole, i, j)
      #expect(indexes(moments.events) == indexes(difference.events))
      let list = difference.text.components(after: "events between\n")
      #expect(list != nil && list == moments.text.components(after: "events between\n"))
    }
    #expect(try HistoryDifference(whole, 9, part, 9).events.isEmpty)
  }

  @Test("Long lists are cut, with a count and the command that lists the rest")
  func many() throws {
    var story = try HistoryBuilder.sample()
    while story.entries.count < 100 {
      story.append(.nodeSuspected(NodeSuspected(node: NodeID(2))))
      story.append(.nodeRecovered(NodeRecovered(node: NodeID(2))))
    }
    let words = "and 20 more: muster events 71..90 --file x\n"
    for (a, b) in [(20, 90), (90, 20)] as [(UInt64, UInt64)] {
      let moments = try HistoryDifference(story.history, a, b, option: " --file x")
      #expect(moments.text.hasSuffix(words), "\(moments.text)")
    }
    let part = EventHistory(MemorySource(Array(story.entries.prefix(20))))
    let files = try HistoryDifference(part, 20, story.history, 90, options: ("", " --file x"))
    #expect(files.text.hasSuffix(words))
    let reversed = try HistoryDifference(story.history, 90, part, 20, options: (" --file x", ""))
    #expect(reversed.text.hasSuffix(words))
  }

  @Test("A fork shows the first events of each side, and how to list the others")
  func fork() throws {
    let story = try HistoryBuilder.sample()
    let head = UInt64(story.entries.count)
    for common in [head - 1, head - 3, head - 5, head - 12] {
      var other = story.entries
      for i in Int(common)..<other.count { other[i].term += 1 }
      let branch = EventHistory(MemorySource(Array(other.prefix(Int(common) + 1))))
      let difference = try HistoryDifference(
        story.history, head, branch, branch.head, options: ("", " --file x"))
      let fork = try #require(difference.fork)
      let lines = difference.text.split(separator: "\n")
      #expect(fork.commonIndex == common && !difference.isEmpty)
      let told = min(head - common, 5)
      #expect(indexes(fork.branches?.a.events ?? []) == Array(common + 1...common + told))
      #expect(indexes(fork.branches?.b.events ?? []) == [common + 1])
      // The sign is in front of the event, and indexes form a column.
      #expect(lines.count { $0.hasPrefix("-  ") } == told)
      #expect(lines.count { $0.hasPrefix("+  ") } == 1)
      let more = "- and \(head - common - told) more: muster events \(common + 6)..\(head)"
      #expect(lines.contains(more[...]) == (head - common > 5), "\(difference.text)")
    }
  }

  @Test("A scan lists the events of the first 20 changes, and the condition at the end")
  func scan() throws {
    var story = try HistoryBuilder.sample()
    let start = story.history.head
    for _ in 0..<15 {
      story.append(.nodeSuspected(NodeSuspected(node: NodeID(2))))
      story.append(.nodeRecovered(NodeRecovered(node: NodeID(2))))
    }
    let expectation = try Expectation("ha.canLose>=1")
    for changes in [1, 2, 7, 20, 21, 30] as [UInt64] {
      let found = try Bisection(
        story.history, start...start + changes, condition: "x", scan: true
      ) { expectation.holds($0) ? .holds : .fails }
      #expect(found.changes == Array(start + 1...start + changes))
      #expect(indexes(found.events) == Array(start + 1...start + min(changes, 20)))
      let rows = found.text.split(separator: "\n").filter { $0.contains(" 2026-") }
      #expect(rows.count == Int(min(changes, 20)))
      for (row, k) in zip(rows.dropFirst(), 2...) {
        #expect(row.hasPrefix(k % 2 == 0 ? "begins " : "ceases "), "\(row)")
        #expect(row.contains(k % 2 == 0 ? "node.recovered" : "node.suspected"), "\(row)")
      }
      #expect(found.text.contains("and \(changes - min(changes, 20)) more") == (changes > 20))
      #expect(
        found.text.contains("at the end it \(changes % 2 == 0 ? "holds" : "does not hold")\n")
          == (changes > 1), "\(found.text)")
    }
  }

  @Test("Why of an unknown name lists everything that can be asked for")
  func unknown() throws {
    let history = try HistoryBuilder.sample().history
    for question in ["82f2", "lead", "HB"] {
      let words = refusal { try Why(history, question, at: history.head) }?.description ?? ""
      #expect(
        words.contains("ha, leader, endpoints or policy")
          && words.contains("a join token by its id: muster token list"), "\(words)")
    }
    #expect(
      try Why(history, "HA", at: history.head).text == Why(history, "ha", at: history.head).text)
  }

  @Test("Blame of a departed node refers to why; a misspelled path gets the nearest ones")
  func blame() throws {
    let history = try HistoryBuilder.sample().history
    func words(_ path: String) -> String {
      refusal { try Blame.lines(history, at: history.head, path: path) }?.description ?? ""
    }
    for path in ["nodes.n5", "nodes.n5.role"] {
      #expect(words(path).contains("n5 is no member") && words(path).contains("muster why n5"))
    }
    #expect(words("ha.canlose").contains("Nearest: ha.canLose"), "\(words("ha.canlose"))")
    #expect(words("node.n2").contains("Nearest: nodes.n2, "), "\(words("node.n2"))")
    #expect(words("nodes.n9").contains("muster blame without a path lists all"))
  }

  @Test(
    "Operators with swapped signs are refused with the correct one",
    arguments: [
      ("ha.canLose=>1", "ha.canLose>=1"), ("ha.canLose=<1", "ha.canLose<=1"),
      ("leader.name=!n1", "leader.name!=n1"), ("ha.canLose<>1", "ha.canLose!=1"),
      ("ha.canLose = > 1", "ha.canLose>=1"), ("ha.canLose===1", "ha.canLose==1"),
    ])
  func signs(_ text: String, _ meant: String) {
    let error = refusal { try Expectation(text) }
    #expect(
      error?.description.contains("did you mean \(meant)?") == true && error?.exitCode == .usage,
      "\(error?.description ?? "")")
  }

  @Test(
    "Ordering anything but numbers is refused with valid conditions",
    arguments: [
      ("ha.canLose>=zz", "ha.canLose=VALUE"), ("ha.canLose<1.5", "ha.canLose!=VALUE"),
      ("leader.name>3", "leader.name=VALUE"), ("nodes.n2.role<=2", "nodes.n2.role=VALUE"),
    ])
  func order(_ text: String, _ form: String) throws {
    let history = try HistoryBuilder.sample().history
    let error = refusal { try Expectation(text).check(history) }
    let words = error?.description ?? ""
    #expect(words.contains("compares numbers") && words.contains(form), "\(words)")
    #expect(words.contains("ha.canLose>=1") && error?.exitCode == .usage, "\(words)")
  }

  @Test("Text is neither greater nor less than a number, but may be equal")
  func unordered() throws {
    let state = try HistoryBuilder.sample().cluster
    for (text, holds) in [
      ("leader.name>=0", false), ("leader.name<9", false), ("leader.name=n1", true),
      ("leader.name!=n1", false), ("leader.name!=n2", true), ("ha.voters=03", true),
    ] {
      #expect(try Expectation(text).holds(state) == holds, "\(text)")
    }
  }

  @Test("A missing event type is refused with the nearest types")
  func newest() throws {
    let story = try HistoryBuilder.sample()
    for (type, near) in [
      ("suspected", "node.suspected"), ("node.joind", "node.joined"), ("leader.elect", "elected"),
    ] {
      let error = refusal {
        try Selector("last:\(type)").index(in: story.history, now: story.now)
      }
      #expect(
        error?.description.contains("no event") == true
          && error?.description.contains(near) == true && error?.exitCode == .usage,
        "\(error?.description ?? "")")
    }
    let absent = refusal {
      try Selector("last:policy.changed").index(in: story.history, now: story.now)
    }
    #expect(absent?.description.hasPrefix("no event here is of type") == true)
  }
}

extension String {
  /// Returns what follows the first occurrence of a part.
  fileprivate func components(after part: String) -> Substring? {
    firstRange(of: part).map { self[$0.upperBound...] }
  }
}
