// Passes each input to the reader that FUZZ_TARGET names: those of what users of Kubernetes write.

import Datastore
import Dispatch
import Glibc
import Membership
import Platform
import Zlib

private let target = getenv("FUZZ_TARGET").map { String(cString: $0) } ?? ""

/// The input is a key, a line end, and a value.
private func readObject(_ input: [UInt8]) {
  let path = input.prefix { $0 != UInt8(ascii: "\n") }
  let value = input.dropFirst(path.count + 1)
  if let object = StoredObject(value) {
    _ = (object.clusterIPs, object.nodePorts, object.loadBalancerIPs, object.claimUID)
  }
  _ = JSONText(value)["metadata"].elements
  guard let key = ObjectKey(archiving: Array(ObjectKey.prefix.utf8) + path) else { return }
  precondition(isPrintable(key.arguments) && !hasControlCharacters(key.recorded))
  precondition(ObjectKey(recorded: key.recorded) == key || path.contains(UInt8(ascii: "%")))
  let fields = RecordFields(id: RecordID(2), created: 1, version: 2, lease: 0, previous: nil)
  let change = ObjectChange(Record(fields: fields, key: [], value: value), of: key, after: value)
  _ = UndoWriter([change])
}

private func readAuditLog(_ input: [UInt8]) {
  let time = Timestamp(milliseconds: 1_800_000_000_000)
  let trail = AuditTrail(BlockSource(received: input), during: time...time)
  _ = trail.users(
    behind: AuthorQuery(revision: 1, key: "/registry/pods/a/b", action: .changed), at: time)
}

/// Each line is the name of a file, a blank, and its content. The program tar reads the container.
private func readImages(_ input: [UInt8]) {
  let files: [String: [UInt8]] = input.split(separator: UInt8(ascii: "\n")).reduce(into: [:]) {
    all, line in
    let name = line.prefix { $0 != UInt8(ascii: " ") }
    all[String(decoding: name, as: UTF8.self)] = Array(line.dropFirst(name.count))
  }
  let end = DispatchSemaphore(value: 0)
  Task {
    let archive = try? await ImageTarball(.init(names: Set(files.keys)) { files[$0] ?? [] })
    for name in archive?.names ?? [] {
      precondition(isPrintable(name.description) && ImageName(name.description) == name)
    }
    end.signal()
  }
  end.wait()
}

/// The input is a table, after a byte for the size of the values. No fuzzer can guess checksums, so
/// they are added here. The input is also tried as a header.
private func readBlocks(_ input: [UInt8]) {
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
      let limit = ArchiveLimit("7d,1GiB")!
      let later = Extent(baseAt: ArchivePosition(.max, 1), time: Timestamp(milliseconds: 0))
      _ = Catalog([stored.extent, later].map { Segment($0, size: 1) }).kept(
        within: limit, at: Timestamp(milliseconds: 1_800_000_000_000))
      guard var block = try? stored.decoded() else { continue }
      for place in block.changes.indices where block.changes[place].author == "" {
        block.changes[place].author = nil
      }
      precondition((try? BlockSource(received: block.encoded()).blocks().first?.decoded()) == block)
    }
  }
}

/// Compares byte by byte in instrumented code, so that the fuzzer sees its progress.
private func plantCrash(_ input: [UInt8]) {
  precondition(
    input.count < 3 || input[0] != 0x46 || input[1] != 0x55 || input[2] != 0x5a, "planted")
}

@_cdecl("LLVMFuzzerTestOneInput")
public func testOneInput(_ start: UnsafePointer<UInt8>?, _ size: Int) -> Int32 {
  let readers = [
    "stored-object": readObject, "audit-log": readAuditLog, "image-archive": readImages,
    "archive-block": readBlocks, "planted": plantCrash,
  ]
  guard let read = readers[target] else {
    print("FUZZ_TARGET must be one of: \(readers.keys.sorted().joined(separator: " "))")
    exit(2)
  }
  read(Array(UnsafeBufferPointer(start: start, count: size)))
  return 0
}
