// How moments are selected.

import Basics
import Membership
import Replay
import Testing

@Suite struct SelectorTests {
  private func index(_ text: String, _ story: HistoryBuilder) throws -> UInt64 {
    try Selector(text).index(in: story.history, now: story.now)
  }

  @Test("Each form selects the right index")
  func forms() throws {
    let story = try HistoryBuilder.sample()
    let head = UInt64(story.entries.count)
    #expect(try index("7", story) == 7)
    #expect(try index("HEAD", story) == head)
    #expect(try index("head~3", story) == head - 3)
    // One event a second; the fifth at 03:12:04.
    #expect(try index("2026-10-24T03:12:04Z", story) == 5)
    #expect(try index("2026-10-24T05:12:04+02:00", story) == 5)
    #expect(try index("2026-10-24 03:12:04.999Z", story) == 5)
    #expect(try index("-1s", story) == head)
    #expect(try index("now-3s", story) == head - 2)
    // It is a little after 03:12, so later times of day are yesterday's.
    #expect(try index("03:12:04Z", story) == 5)
    #expect(try index("3:12:04", story) == 5)
    #expect(try index("05:12:04+02:00", story) == 5)
    #expect(try index("last:cluster", story) == 1)
    let joined = try story.history.lines(EventFilter(types: [.nodeJoined])).last
    #expect(try index("last:node.joined", story) == joined?.recorded.index)
    let command = try story.history.event(at: 9).envelope.command.description
    #expect(try index("id:" + command, story) <= 9)
  }

  @Test("A range of times selects the events between them")
  func ranges() throws {
    let story = try HistoryBuilder.sample()
    func range(_ text: String) throws -> [UInt64] {
      let (low, high) = try SelectorRange(text).indexes(in: story.history, now: story.now)
      return [low, high]
    }
    #expect(try range("3..5") == [3, 5])
    #expect(try range("..4") == [1, 4])
    #expect(try range("2026-10-24T03:12:02.500Z..2026-10-24T03:12:05Z") == [4, 6])
    #expect(try range("8") == [8, 8])
    #expect(try range("..-1s") == [1, story.history.head])
    #expect(try range("-2s..") == [story.history.head - 1, story.history.head])
    #expect(try range("-2h..-1s") == [1, story.history.head])
    // There is no event between two consecutive ones.
    let low = try range("03:12:02.2..03:12:02.8")[0]
    let high = try range("..03:12:02.8")[1]
    #expect(low == high + 1)
    #expect(try range("HEAD~1..") == [story.history.head - 1, story.history.head])
  }

  @Test("A time of day is today's or, if that is in the future, yesterday's, and a note says which")
  func clock() throws {
    let story = try HistoryBuilder.sample()
    for (text, moment) in [
      ("03:12", "2026-10-24T03:12:00Z"), ("00:00:00", "2026-10-24T00:00:00Z"),
      ("23:59Z", "2026-10-23T23:59:00Z"), ("01:00+02:00", "2026-10-23T23:00:00Z"),
    ] {
      let selector = try Selector(text)
      #expect(selector.moment(now: story.now)?.rfc3339 == moment)
      #expect(selector.interpretationNote(now: story.now)?.hasSuffix(moment) == true)
    }
    #expect(try Selector("-15m").interpretationNote(now: story.now) == nil)
    #expect(throws: HistoryQueryError.self) { try Selector("24:00") }
  }

  @Test("A suffix goes back from any moment, as in git")
  func ancestors() throws {
    let story = try HistoryBuilder.sample()
    for base in ["HEAD", "9", "last:node.joined", "03:12:08"] {
      for (suffix, count) in [("^", 1), ("~", 1), ("~0", 0), ("^^", 2), ("~2^~3", 6)] {
        #expect(try index(base + suffix, story) == index(base, story) - UInt64(count))
      }
    }
    #expect(try SelectorRange("..9^").hasFixedEnd)
    #expect(try !SelectorRange("..last:node~1").hasFixedEnd)
  }

  /// Central Europe around 2026-10-25T01:00Z, when its clocks go back by an hour.
  private static let berlin = LocalZone {
    $0.seconds < 1_792_890_000 ? (.seconds(7200), "CEST") : (.seconds(3600), "CET")
  }

  @Test(
    "Times are read as journalctl takes and prints them, with the offset of their own day",
    arguments: [
      ("now", "10-26T23:30:00"), ("today", "10-26T23:00:00"), ("yesterday", "10-25T23:00:00"),
      ("yesterday 22:00", "10-26T21:00:00"), ("today UTC", "10-26T00:00:00"),
      ("00:10", "10-26T23:10:00"), ("3:12", "10-26T02:12:00"), ("2026-10-24", "10-23T22:00:00"),
      ("2026-10-24 03:12:07", "10-24T01:12:07"), ("2026-10-26T03:12", "10-26T02:12:00"),
      ("2026-10-25 02:30", "10-25T00:30:00"), ("2026-10-25 02:30 CET", "10-25T01:30:00"),
      ("Sat 2026-10-24 03:12:07 CEST", "10-24T01:12:07"), ("Oct 04 03:12:07", "10-04T01:12:07"),
      ("Oct  4 03:12:07.123456", "10-04T01:12:07"), ("2026-10-24 03:12 UTC", "10-24T03:12:00"),
      ("2026-10-24T03:12:07-0330", "10-24T06:42:07"), ("2026-10-24 03:12 +05", "10-23T22:12:00"),
      ("@1792890000.5", "10-25T01:00:00"), ("2 days ago", "10-24T23:30:00"),
      ("-1h 30min", "10-26T22:00:00"), ("1w", "10-19T23:30:00"),
    ])
  func journal(_ text: String, _ meant: String) throws {
    let now = try #require(Timestamp(rfc3339: "2026-10-26T23:30Z"))
    #expect(try Selector(text, zone: Self.berlin).moment(now: now)?.rfc3339 == "2026-\(meant)Z")
  }

  @Test("A date without a year is the last one that has been")
  func withoutYear() throws {
    let now = try #require(Timestamp(rfc3339: "2027-01-04T12:00Z"))
    #expect(try Selector("Dec 31 23:00").moment(now: now)?.rfc3339 == "2026-12-31T23:00:00Z")
    #expect(try Selector("Feb 29").moment(now: now)?.rfc3339 == "2024-02-29T00:00:00Z")
  }

  @Test(
    "A range with reversed ends is refused with the correct one",
    arguments: [
      ("20..10", "10..20"), ("HEAD..3", "3..HEAD"), ("-1s..-10h", "-10h..-1s"),
      ("HEAD~1..03:12", "03:12..HEAD~1"),
    ])
  func reversed(_ text: String, _ meant: String) throws {
    let story = try HistoryBuilder.sample()
    let error = #expect(throws: HistoryQueryError.self) {
      try SelectorRange(text).indexes(in: story.history, now: story.now)
    }
    #expect(error?.description.contains("did you mean \(meant)?") == true)
    #expect(error?.exitCode == .usage)
  }

  @Test(
    "A moment outside the history is refused with the range that exists",
    arguments: [
      ("18446744073709551616", "indexes 1 to"), ("HEAD~18446744073709551616", "indexes 1 ("),
      ("HEAD~9223372036854775808", "before history"), ("-999999999h", "begins here at 2026"),
      ("-9999999999999999999999d", "begins here at 2026"),
      ("99999999999999999999999", "after HEAD"),
      ("99999", "after HEAD"), ("3~3", "3~3 is before history"),
      ("@99999999999999999999", "future"), ("HEAD~500", "before history"),
      ("2026-10-24T03:11:59Z", "begins here at 2026-10-24T03:12:00Z"),
      ("2027-01-01T00:00Z", "in the future"), ("-2h", "before history"),
      ("last:policy", "no event"), ("last:nothing", "no event"), ("id:ffffffff", "no event"),
    ])
  func outside(_ text: String, _ words: String) throws {
    let story = try HistoryBuilder.sample()
    let error = #expect(throws: HistoryQueryError.self) { try index(text, story) }
    #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
    #expect(error?.exitCode == .usage)
  }

  @Test(
    "An invalid moment is refused",
    arguments: [
      ("0", "begins at index 1"), ("2026-02-30T00:00Z", "names no moment"),
      ("Mon 2026-10-24 03:12", "is a saturday"), ("2026-10-24 03:12 PST", "write UTC, or"),
      ("Feb 30", "names no moment"), ("Mon", "names no moment"), ("HEAD^2", "names no moment"),
      ("~1", "names no moment"), ("@.", "names no moment"), ("t:", "names no moment"),
      ("03:12 +2", "names no moment"), (" ago", "names no moment"),
      ("", "names no moment"), ("HEAD~x", "names no moment"),
      ("-5", "names no moment"), ("25:00", "names no moment"),
      ("id:ab", "names no moment"),
    ])
  func refused(_ text: String, _ words: String) {
    let error = #expect(throws: HistoryQueryError.self) { try Selector(text) }
    #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
  }
}
