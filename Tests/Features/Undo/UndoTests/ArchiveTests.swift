import Basics
import Foundation
import Testing

@testable import Datastore
@testable import Membership
@testable import Platform
@testable import Raft
@testable import UndoFeature

@Suite("The archive of objects")
struct ArchiveTests {
  private func change(_ store: inout Store, _ random: inout SplitMix64) throws {
    let name = ["leases/a/x", "pods/a/x", "pods/b/x", "configmaps/a/y", "minions/n1"]
      .randomElement(using: &random)!
    try store.set(name, random.next() % 4 == 0 ? nil : object("\(random.next())"))
  }

  @Test(
    "Through restarts, bases and copies, each revision has the datastore's objects",
    arguments: 1...4 as ClosedRange<UInt64>)
  func equalsDatastore(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    var store = try Store()
    let nodes = [try Recorder(), try Recorder()]
    for node in nodes { try node.addBase(of: store) }
    for _ in 0..<24 {
      for _ in 0..<random.next() % 4 { try change(&store, &random) }
      let (node, peer) = random.next() % 2 == 0 ? (nodes[0], nodes[1]) : (nodes[1], nodes[0])
      for segment in peer.writer.catalog.segments where !segment.isBase && random.next() % 2 == 0 {
        try node.writer.append(
          received: peer.writer.reader.bytes(of: segment, after: 0, skipping: 0))
      }
      try node.record(store)
      if random.next() % 6 == 0 { try node.addBase(of: store) }
      if random.next() % 6 == 0 { node.writer = try ArchiveWriter(directory: node.directory) }
    }
    let newcomer = try Recorder()
    try newcomer.addBase(of: store)
    for node in nodes { try node.record(store) }
    try newcomer.fetch(from: nodes[0])
    var all = ChangeQuery()
    all.wantsAll = true
    let changes = try ChangeBatch(of: store, after: 1, upTo: store.revision).changes
    for reader in try (nodes + [newcomer]).map({ try $0.reader }) {
      #expect(try all.run(on: reader).changes.map(\.change.revision) == changes.map(\.revision))
      for revision in 1...store.revision {
        let moment = time(Int(revision))
        let found = try reader.position(at: .time(moment), isWholeUntil: nil).position.revision
        #expect(try reader.content(at: found) == store.content(at: revision), "\(revision)")
      }
    }
  }

  @Test("A folder that cannot be listed is not an empty archive")
  func unreadableDirectory() throws {
    let node = try Recorder()
    let loop = node.directory + "/loop"
    try FileManager.default.createSymbolicLink(atPath: loop, withDestinationPath: loop)
    #expect(throws: Failure.self) { try ArchiveReader(directory: loop) }
    #expect(try ArchiveReader(directory: node.directory + "/missing").catalog.segments.isEmpty)
  }

  private func withGap() throws -> (node: Recorder, peer: Recorder, Store) {
    var store = try Store()
    let node = try Recorder()
    let peer = try Recorder()
    for each in [node, peer] { try each.addBase(of: store) }
    for number in 2...12 {
      try store.set("pods/a/x", object("\(number)"))
      try peer.record(store)
      if number == 9 { try node.addBase(of: store) }
      if number < 5 || number > 9 { try node.record(store) }
    }
    return (node, peer, store)
  }

  @Test("A gap is shown, has no moments, and closes with a peer's files")
  func gap() throws {
    let (node, peer, store) = try withGap()
    let gaps = try ChangeQuery().run(on: node.reader).gaps
    #expect(gaps.map { [$0.from, $0.until] } == [[time(4), time(9)]])
    for (second, words) in [(0, "before the"), (6, "in a gap"), (13, "after the end")] {
      let failure = #expect(throws: Failure.self) {
        try node.reader.position(at: .time(time(second)), isWholeUntil: nil)
      }
      #expect(failure?.message.contains(words) == true)
    }
    #expect(
      try node.reader.position(at: .time(time(13)), isWholeUntil: time(14)).position.revision == 12)
    try node.fetch(from: peer)
    #expect(try ChangeQuery().run(on: node.reader).gaps.isEmpty)
    #expect(try node.reader.content(at: 6) == store.content(at: 6))
  }

  @Test("No damaged byte and no lost end changes an answer")
  func damage() throws {
    let (node, _, store) = try withGap()
    for segment in node.writer.catalog.segments {
      let file = URL(fileURLWithPath: node.writer.reader.path(segment))
      let whole = try Data(contentsOf: file)
      for place in stride(from: 0, to: whole.count, by: 13) {
        var flipped = whole
        flipped[place] ^= 4
        for bytes in [flipped, whole.prefix(place)] {
          try bytes.write(to: file)
          for revision: Revision in [3, 12] {
            guard let found = try? node.reader.content(at: revision) else { continue }
            #expect(try found == store.content(at: revision), "\(segment.name) at \(place)")
          }
        }
      }
      #expect(try node.writer.dropDamage(in: segment))
      #expect(try node.reader.catalog == node.writer.catalog)
    }
  }

  @Test("No file has a Secret that is stored plain, or a forgotten value, whatever peers send")
  func secrets() throws {
    var store = try Store()
    try store.set("secrets/a/plain", object("swordfish"))
    try store.set("secrets/a/leak", Array("k8s:enc:secretbox:v1:k:first".utf8)[...])
    let node = try Recorder()
    let peer = try Recorder()
    for each in [node, peer] { try each.addBase(of: store) }
    try store.set("secrets/a/plain", object("marlin"))
    try store.set("secrets/a/leak", Array("k8s:enc:secretbox:v1:k:second".utf8)[...])
    for each in [node, peer] { try each.record(store) }
    let newcomer = try Recorder()
    for each in [node, newcomer] {
      try each.writer.forget([key("secrets/a/leak").text: store.revision])
    }
    try newcomer.addBase(of: store)
    try newcomer.fetch(from: peer)
    try store.set("secrets/a/leak", Array("k8s:enc:secretbox:v1:k:third".utf8)[...])
    for each in [node, newcomer] {
      try each.record(store)
      let reader = try each.reader
      let values = try reader.catalog.segments.flatMap(reader.blocks).flatMap { try $0.values() }
      #expect(String(decoding: values, as: UTF8.self) == "k8s:enc:secretbox:v1:k:third")
      #expect(try ChangeQuery().run(on: reader).changes.count == 3)
    }
  }

  @Test(
    "The oldest base goes with its changes, for size, age or the disk, and is not fetched again")
  func limits() throws {
    let day = 86_400
    let segments = (0..<4).flatMap { number -> [Segment] in
      let base = Extent(baseAt: .init(1, UInt64(number * 10 + 1)), time: time(number * day))
      let changes = base.next(through: base.through + 10, at: time((number + 1) * day).milliseconds)
      return [Segment(base, size: 1 << 20), Segment(changes, size: 9 << 20)]
    }
    let whole = Catalog(segments)
    for (text, first) in [("7d,1GiB", 0), ("7d,25MiB", 4), ("60h,1GiB", 2), ("1h,16MiB", 6)] {
      let limit = try #require(ArchiveLimit(text))
      let kept = whole.kept(within: limit, at: time(4 * day))
      #expect(kept.segments == Array(segments[first...]), "\(text)")
      #expect(kept.wanted(of: whole, within: limit, at: time(4 * day)).isEmpty)
    }
    let limit = try #require(ArchiveLimit("7d,4GiB"))
    func mebibytes(free: Int, used: Int = 3000) -> Int {
      let reserve = DiskReserve(DiskReserve.usual)
      return limit.onDisk(size: 100_000 << 20, free: free << 20, used: used << 20, reserve: reserve)
        .bytes >> 20
    }
    #expect([17_000, 5000, 2000].map { mebibytes(free: $0) } == [4096, 2000, 1000])
    #expect(mebibytes(free: 400, used: 50) == 0)
  }

  @Test("Edits differ from reports of controllers")
  func actions() throws {
    var store = try Store()
    for value in [
      object("a", generation: 1), object("a", generation: 1, status: "ready"),
      object("a", generation: 2),
      object("a", generation: 2, annotations: [ObjectChange.rolloutAnnotation: "2"]),
      object("a", generation: 2, annotations: ["note": "x"]), object("a", isEnding: true), nil,
    ] { try store.set("deployments/a/web", value) }
    // A Service has no generation.
    for port: UInt64 in [30001, 30001, 30002] {
      try store.set("services/specs/a/web", service("b", ip: "10.96.0.2", port: port))
    }
    let changes = try ChangeBatch(of: store, after: 1, upTo: store.revision).changes
    #expect(
      changes.map(\.action) == [
        .created, .status, .changed, .status, .changed, .deleting, .deleted, .created, .status,
        .changed,
      ])
  }

  @Test(
    "Keys and names follow from each other",
    arguments: [
      ("minions/n1.example", "nodes/n1.example"), ("services/specs/a/web", "services/web -n a"),
      ("lab.example/services/a/web", "services.lab.example/web -n a"),
      ("clusterroles/system:x y", "'clusterroles/system:x y'"),
    ])
  func keys(path: String, arguments: String) {
    let parts = key(path).parts
    #expect(key(path).arguments == arguments)
    #expect(ObjectKey(parts.resource, in: parts.namespace, named: parts.name) == key(path))
  }
}
