import Basics
import Datastore
import Membership
import Platform

@testable import Kubernetes
@testable import UndoFeature

/// The readers of what users of Kubernetes write.
enum ObjectTargets {
  /// The input is a key, a line end, and a value.
  static func storedObject(_ input: [UInt8]) throws {
    let path = input.prefix { $0 != UInt8(ascii: "\n") }
    let value = input.dropFirst(path.count + 1)
    if let object = StoredObject(value) {
      _ = (object.clusterIPs, object.nodePorts, object.loadBalancerIPs, object.claimUID)
    }
    _ = JSONText(value)["metadata"].elements
    guard let key = ObjectKey(archiving: Array(ObjectKey.prefix.utf8) + path) else { return }
    try demand(
      isPrintable(key.arguments) && !hasControlCharacters(key.recorded), "a key is not printable")
    try demand(
      ObjectKey(recorded: key.recorded) == key || path.contains(UInt8(ascii: "%")),
      "a recorded key is read as another")
    let fields = RecordFields(id: RecordID(2), created: 1, version: 2, lease: 0, previous: nil)
    let change = ObjectChange(Record(fields: fields, key: [], value: value), of: key, after: value)
    _ = UndoWriter([change])
  }

  static func auditLog(_ input: [UInt8]) {
    let time = Timestamp(milliseconds: 1_800_000_000_000)
    let trail = AuditTrail(BlockSource(received: input), during: time...time)
    _ = trail.users(
      behind: AuthorQuery(revision: 1, key: "/registry/pods/a/b", action: .changed), at: time)
  }

  /// Each line is the name of a file, a blank, and its content. In muster, tar reads the container.
  static func imageArchive(_ input: [UInt8]) async throws {
    let files: [String: [UInt8]] = input.split(separator: UInt8(ascii: "\n")).reduce(into: [:]) {
      all, line in
      let name = line.prefix { $0 != UInt8(ascii: " ") }
      all[String(decoding: name, as: UTF8.self)] = Array(line.dropFirst(name.count))
    }
    let archive = try? await ImageTarball(.init(names: Set(files.keys)) { files[$0] ?? [] })
    for name in archive?.names ?? [] {
      try demand(
        isPrintable(name.description) && ImageName(name.description) == name,
        "the name of an image cannot be typed")
    }
  }

  /// The input is a table, after a byte for the size of the values. No fuzzer can guess checksums,
  /// so they are added here. The input is also tried as a header.
  static func archiveBlock(_ input: [UInt8]) throws {
    let table = Array(input.dropFirst())
    let values = [UInt8](repeating: 1, count: Int(input.first ?? 0))
    let parts = [
      (input, input.count), (Zlib.compress(table), table.count),
      (Zlib.compress(values), values.count),
    ]
    let head = BlockHead(
      extent: Extent(incarnation: 1, after: 1, through: 2, from: 0, until: 0), endsBase: false,
      parts: parts.map { .init(size: $0.count, expandedSize: $1, checksum: Zlib.checksum($0[...])) }
    ).encoded()
    let other = zip(head.dropLast(4), input + repeatElement(0, count: head.count)).map { $0 ^ $1 }
    let checksum = [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: Zlib.checksum(other[...]) >> $0) }
    for start in [head, other + checksum] {
      for stored in (try? BlockSource(received: start + parts.flatMap(\.0)).blocks()) ?? [] {
        _ = try? stored.mayHave([.notable])
        _ = try? Share.usage(in: [stored])
        guard let limit = ArchiveLimit("7d,1GiB") else {
          throw BrokenLaw(description: "a limit is refused")
        }
        let later = Extent(baseAt: ArchivePosition(.max, 1), time: Timestamp(milliseconds: 0))
        _ = Catalog([stored.extent, later].map { Segment($0, size: 1) }).kept(
          within: limit, at: Timestamp(milliseconds: 1_800_000_000_000))
        guard var block = try? stored.decoded() else { continue }
        for place in block.changes.indices where block.changes[place].author == "" {
          block.changes[place].author = nil
        }
        let second = try BlockSource(received: block.encoded()).blocks().first?.decoded()
        try demand(second == block, "read again, a block differs")
      }
    }
  }
}
