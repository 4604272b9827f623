// Of an exported file, only what its hashes prove is accepted.

import Basics
import EventLog
import Foundation
import Membership
import Raft
import Replay
import TestSupport
import Testing

@Suite struct ExportTests {
  @Test("An export reads like the original history, and can become a log again")
  func roundTrip() throws {
    let story = try HistoryBuilder.sample()
    let history = story.history
    let file = EventHistory(try ExportSource(Array(history.bytes()), name: "file"))
    #expect(try file.lines().map(\.document) == history.lines().map(\.document))
    #expect(try file.state(at: file.head) == story.cluster.withoutCommands)
    #expect(try file.bytes() == history.bytes())
    #expect(try HistoryDifference(history, history.head, file, file.head).isEmpty)
    try withTemporaryDirectory { directory in
      let path = directory.appending(path: "log").path
      try file.restore(to: path)
      let log = try EventLog.open(directory: path, mode: .readOnly)
      defer { log.close() }
      let restored = EventHistory(LogSource(log))
      #expect(try restored.bytes() == history.bytes())
      #expect(HistoryVerification(restored, log: log).isGood)
      #expect(throws: LogError.self) { try file.restore(to: path) }
    }
  }

  @Test("A file that was saved or copied as text is refused, and the cause is named")
  func saved() throws {
    let bytes = try HistoryBuilder.sample().history.bytes()
    let wide: [UInt8] = [0xff, 0xfe] + bytes.flatMap { [$0, 0] }
    let windows = bytes.flatMap { (byte: UInt8) -> [UInt8] in byte == 10 ? [13, 10] : [byte] }
    for saved in [wide, windows, Array("\u{feff}".utf8) + bytes] {
      let refusal = #expect(throws: HistoryQueryError.self) {
        try ExportSource(saved, name: "file")
      }
      #expect(refusal.map { "\($0)".contains("text editor") } == true)
    }
  }

  @Test("A history can continue as the log of a new owner, with one more entry that follows it")
  func goesOn() throws {
    var story = try HistoryBuilder.sample()
    let file = EventHistory(try ExportSource(Array(story.history.bytes()), name: "file"))
    try story.importCluster(201, as: ClusterID(20))
    let owner = LogIdentity(cluster: 20, node: 201)
    try withTemporaryDirectory { directory in
      let path = directory.appending(path: "log").path
      try file.restore(
        to: path, as: owner,
        adding: { state, term in
          #expect(state == story.states[Int(file.head)])
          #expect(story.entries[Int(file.head)].term == term + 1)
          return story.entries[Int(file.head)]
        })
      let log = try EventLog.open(directory: path, mode: .readOnly, expecting: owner)
      defer { log.close() }
      let made = EventHistory(LogSource(log))
      #expect(made.head == file.head + 1)
      #expect(try made.lines().map(\.document) == story.history.lines().map(\.document))
      #expect(HistoryVerification(made, log: log).isGood)
    }
    try withTemporaryDirectory { directory -> Void in
      #expect(throws: HistoryError.self, "a second one does not follow the same index") {
        try story.history.restore(
          to: directory.appending(path: "log").path,
          adding: { _, _ in
            var last = story.entries[Int(file.head)]
            last.index += 1
            return last
          })
      }
    }
  }

  @Test("A history that ends with the highest possible term cannot be continued")
  func lastTerm() throws {
    var story = try HistoryBuilder.sample()
    story.entries[story.entries.count - 1].term = .max
    let last = story.entries[0]
    try withTemporaryDirectory { directory -> Void in
      let error = #expect(throws: HistoryQueryError.self) {
        try story.history.restore(
          to: directory.appending(path: "log").path, adding: { _, _ in last })
      }
      #expect(error?.exitCode == .damaged)
    }
  }

  @Test("A history with an event of a newer version is not restored, with an error that says why")
  func future() throws {
    var story = try HistoryBuilder.sample()
    story.entries[9].payload = [0xea, 0x02, 0x00]
    try withTemporaryDirectory { directory in
      let error = #expect(throws: HistoryError.self) {
        try story.history.restore(to: directory.appending(path: "log").path)
      }
      #expect(error?.index == 10)
      #expect(error?.description.contains("newer version") == true)
    }
  }

  @Test("An import that names another history than the one before it is found")
  func wrongOrigin() throws {
    var story = try HistoryBuilder.sample()
    try story.importCluster(201, as: ClusterID(20))
    #expect(HistoryVerification(story.history).isGood)
    var earlier = story.entries
    earlier[0].term -= 1
    let found = HistoryVerification(EventHistory(MemorySource(earlier)))
    #expect(found.text.contains("follows another history"), "\(found.text)")
  }

  @Test("A log in the first format, with whole hashes, can be read and continued")
  func firstFormat() throws {
    let file = EventHistory(
      try ExportSource(
        path: GoldenFile.root.appending(path: "histories/schema-1-imported.muster").path)
    )
    let archive = GoldenFile.root.appending(path: "logs/format-1.tar.gz").path
    try withTemporaryDirectory { directory in
      let tar = Process()
      tar.executableURL = URL(filePath: "/usr/bin/env")
      tar.arguments = ["tar", "-xzf", archive, "-C", directory.path]
      try tar.run()
      tar.waitUntilExit()
      let path = directory.appending(path: "log").path
      // New entries use the log's own format.
      let added = Entry(index: 42, term: 1 << 40, payload: [])
      for isWritten in [false, true] {
        let log = try EventLog.open(directory: path, mode: .readWrite)
        #expect(log.identity.layout == .whole)
        #expect(log.lastIndex == (isWritten ? 42 : 41))
        let history = EventHistory(LogSource(log))
        #expect(try history.bytes() == file.bytes())
        #expect(try history.state(at: 41) == file.state(at: 41))
        #expect(try log.verify().checked == log.lastIndex)
        if !isWritten { log.submit(LogWrite(entries: [added])) }
        log.close()
      }
    }
  }

  @Test("A part of a history has events, but no states")
  func part() throws {
    let history = try HistoryBuilder.sample().history
    var bytes: [UInt8] = []
    try history.export(10...20) { bytes += $0 }
    let part = EventHistory(try ExportSource(Array(bytes), name: "part"))
    #expect(part.first == 10 && part.head == 20)
    #expect(
      try part.lines().map(\.recorded)
        == history.lines(EventFilter(from: 10, to: 20)).map(\.recorded))
    #expect(try part.lines().allSatisfy { $0.effect == nil })
    let error = #expect(throws: HistoryQueryError.self) { try part.state(at: 15) }
    #expect(error?.exitCode == .damaged)
    #expect(error?.description.contains("an export without --range") == true)
    #expect(throws: HistoryQueryError.self) { try part.event(at: 9) }
    // An archive of it has no state either, but everything that is known.
    let later = try HistoryBuilder.sample().now + .seconds(30 * 86_400)
    let bundle = try SupportBundle(part, log: nil, isRedacted: false, made: later, version: "0")
    #expect(bundle.problem == nil)
    #expect(bundle.manifest.contains("\nleft out: every view of the state"), "\(bundle.manifest)")
    #expect(bundle.manifest.contains("  history.muster  \(bytes.count) bytes"))
    #expect(bundle.manifest.contains("  events.txt  "))
    try withTemporaryDirectory { directory in
      let path = directory.appending(path: "log").path
      try part.restore(to: path)
      let log = try EventLog.open(directory: path, mode: .readOnly)
      defer { log.close() }
      #expect(try EventHistory(LogSource(log)).bytes() == bytes)
    }
  }

  @Test("One changed, lost or added byte loses no event")
  func oneByte() throws {
    let bytes = try HistoryBuilder.sample().history.bytes()
    for offset in stride(from: 0, to: bytes.count, by: Search.size(short: 997, full: 199)) {
      for kind in 0..<3 {
        var changed = bytes
        switch kind {
        case 0: changed[offset] ^= 0x20
        case 1: changed.remove(at: offset)
        default: changed.insert(7, at: offset)
        }
        let source = try ExportSource(changed, name: "file")
        let damage = try #require(source.damage, "byte \(offset), \(kind)")
        #expect(damage.lost == nil && damage.text.contains("No event is lost"), "\(damage)")
        #expect(try EventHistory(source).bytes() == bytes, "byte \(offset), \(kind)")
      }
    }
    #expect(try ExportSource(bytes, name: "file").damage == nil)
  }

  @Test("Of a truncated or damaged file, the events before the damage are kept")
  func lostEnd() throws {
    let history = try HistoryBuilder.sample().history
    let bytes = try history.bytes()
    let start = try #require(bytes.firstRange(of: Array("\n\n".utf8))).upperBound
    var ends = [start]
    while ends.count <= history.head {
      let end = ends[ends.count - 1]
      ends.append(end + 12 + bytes[end..<end + 4].reduce(0) { $0 << 8 | Int($1) })
    }
    #expect(ends.last == bytes.count - 36)
    for count in stride(from: 0, to: bytes.count, by: 97) {
      let whole = ends.count { $0 <= count } - 1
      guard whole > 0 else {
        #expect(throws: HistoryQueryError.self, "\(count) bytes") {
          try ExportSource(Array(bytes.prefix(count)), name: "file")
        }
        continue
      }
      let source = try ExportSource(Array(bytes.prefix(count)), name: "file")
      let head = UInt64(whole)
      #expect(source.lastIndex == head, "\(count) bytes")
      #expect(source.damage?.lost == (head < history.head ? head + 1...history.head : nil))
      #expect(try source.chainHash(at: head) == history.source.chainHash(at: head))
    }
    for count in 1...20 {
      let zeros = bytes.prefix(ends[9]) + [UInt8](repeating: 0, count: count)
      #expect(try ExportSource(Array(zeros), name: "file").lastIndex == 9, "\(count) zeros")
    }
    var changed = bytes
    for offset in [60, 70, 80] { changed[ends[9] + offset] ^= 1 }
    let source = try ExportSource(changed, name: "file")
    #expect(source.lastIndex == 9 && source.damage?.lost == 10...history.head)
    #expect(source.damage?.text.contains("event 10 is not as it was written") == true)
  }

  @Test("A damaged file is not read whole, and an endless input is refused")
  func huge() throws {
    let history = try HistoryBuilder.sample().history
    try withTemporaryDirectory { directory in
      let url = directory.appending(path: "file")
      var bytes = try history.bytes()
      var kept: [UInt8] = []
      try history.export(1...history.head - 1) { kept += $0 }
      // The last entry claims almost 4 GiB. The rest of the file takes no space on the disk.
      bytes[kept.count - 36] = 0xff
      try Data(bytes.prefix(kept.count)).write(to: url)
      try #require(truncate(url.path, 1 << 40) == 0)
      let source = try ExportSource(path: url.path)
      #expect(source.damage?.lost == history.head...history.head)
      #expect(try EventHistory(source).bytes() == kept)
    }
    let error = #expect(throws: HistoryQueryError.self) { try ExportSource(path: "/dev/zero") }
    #expect(error?.description.contains("more than 256 MiB") == true)
  }

  @Test("A redacted file folds to the same roles, without any address or reason in it")
  func redacted() throws {
    let story = try HistoryBuilder.sample()
    let bytes = try story.history.bytes(redacted: true)
    let text = String(decoding: bytes, as: UTF8.self)
    #expect(!text.contains("burnt down") && !text.contains("10.9.8.7"))
    let file = EventHistory(try ExportSource(Array(bytes), name: "file"))
    let state = try file.state(at: file.head)
    #expect(state.nodes.map(\.datastoreRole) == story.cluster.nodes.map(\.datastoreRole))
    #expect(state.nodes.map(\.name) == story.cluster.nodes.map(\.name))
    let shown = Facts(state).text + (try file.lines().map { $0.document.line }.joined())
    #expect(!shown.contains("10.0.0.") && shown.contains("2001:db8::1"))
    // A host has the same address everywhere.
    let first = try #require(state.nodes.first?.record.endpoints)
    #expect(first.cluster.host == first.datastore?.host)
    #expect(file.source.redaction != nil)
  }

  @Test("Support archives contain no secrets and, if redacted, no addresses")
  func bundle() throws {
    let story = try HistoryBuilder.sample()
    for isRedacted in [false, true] {
      let bundle = try SupportBundle(
        story.history, log: nil, isRedacted: isRedacted, made: story.now, version: "0")
      var bytes: [UInt8] = []
      try bundle.write { bytes += $0 }
      #expect(bytes.count.isMultiple(of: 512))
      let text = String(decoding: bytes, as: UTF8.self)
      #expect(!text.contains("PRIVATE KEY"))
      #expect(text.contains("10.0.0.1:25000") == !isRedacted)
      #expect(text.contains("burnt down") == !isRedacted)
      #expect(text.contains(bundle.manifest))
      #expect(bundle.manifest.contains(isRedacted ? Redaction.summary : "--redact removes them"))
    }
  }
}
