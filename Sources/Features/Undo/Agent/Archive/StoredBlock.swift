import Datastore
import Glibc
import Platform

/// A file of the archive is not what was written.
package struct DamagedArchive: Error, CustomStringConvertible {
  package let path: String
  package var name: String { String(path.split(separator: "/").last ?? "") }
  package var description: String { "\(path) is damaged" }
}

/// Blocks in an open file, which stays readable when it is replaced, or in an answer of a peer.
final class BlockSource: Sendable {
  private enum Content {
    case file(Int32)
    case bytes([UInt8])
  }

  private static let readAttempts = 3

  private let content: Content
  private let name: String
  let size: Int

  var damage: DamagedArchive { DamagedArchive(path: name) }

  /// Returns nil if there is no such file.
  init?(path: String) throws {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
    guard descriptor >= 0 else {
      if errno == ENOENT { return nil }
      throw Failure.system("read", path)
    }
    guard let status = FileStatus(descriptor: descriptor) else {
      defer { close(descriptor) }
      throw Failure.system("read", path)
    }
    content = .file(descriptor)
    name = path
    size = Int(status.size)
  }

  init(received bytes: [UInt8]) {
    content = .bytes(bytes)
    name = "a peer's answer"
    size = bytes.count
  }

  deinit { if case .file(let descriptor) = content { close(descriptor) } }

  /// Returns fewer bytes at the end, and none where the disk keeps failing. Callers take that for
  /// damage and drop the block, so one failed call does not count.
  func read(_ count: Int, at offset: Int) -> [UInt8] {
    switch content {
    case .bytes(let bytes): return Array(bytes.dropFirst(offset).prefix(count))
    case .file(let descriptor):
      var bytes = [UInt8](repeating: 0, count: count)
      for _ in 0..<Self.readAttempts {
        let found = pread(descriptor, &bytes, count, off_t(offset))
        guard found >= 0 else { continue }
        bytes.removeLast(count - found)
        return bytes
      }
      return []
    }
  }

  /// Returns the blocks up to the first one that is incomplete or has a damaged header.
  func blocks() throws -> [StoredBlock] {
    var blocks: [StoredBlock] = []
    var offset = 0
    while offset < size, let header = try BlockHead.decode(read(BlockHead.size, at: offset)),
      offset + header.blockSize <= size
    {
      blocks.append(StoredBlock(source: self, offset: offset, header: header))
      offset += header.blockSize
    }
    return blocks
  }
}

/// A block of which only the header has been read. Each part is verified when it is read.
struct StoredBlock: Sendable {
  let source: BlockSource
  let offset: Int
  let header: BlockHead

  var extent: Extent { header.extent }

  private func part(_ number: Int) throws -> [UInt8] {
    let start = header.parts[..<number].reduce(offset + BlockHead.size) { $0 + $1.size }
    let bytes = source.read(header.parts[number].size, at: start)
    guard Zlib.checksum(bytes[...]) == header.parts[number].checksum else { throw source.damage }
    return bytes
  }

  private func expanded(_ number: Int) throws -> [UInt8] {
    let size = header.parts[number].expandedSize
    if size == 0 { return [] }
    guard let bytes = Zlib.expand(try part(number)[...], to: size) else { throw source.damage }
    return bytes
  }

  /// Returns false if no change has all of these words.
  func mayHave(_ words: [SearchWord]) throws -> Bool {
    if words.isEmpty { return true }
    let filter = try part(0)
    return words.allSatisfy { $0.mayBe(in: filter) }
  }

  func table() throws -> [ArchivedChange] {
    var reader = ProtobufReader(try expanded(1)[...])
    var changes: [ArchivedChange] = []
    var start = 0
    do {
      while let row = try reader.next() {
        let (change, size) = try ObjectChange.decode(try row.value.bytes)
        changes.append(ArchivedChange(change: change, block: self, range: start..<start + size))
        start += size
      }
    } catch {
      throw source.damage
    }
    guard start == header.parts[2].expandedSize else { throw source.damage }
    return changes
  }

  func values() throws -> [UInt8] { try expanded(2) }

  /// Returns the block as it is stored.
  func verifiedBytes() throws -> [UInt8] {
    try header.encoded() + part(0) + part(1) + part(2)
  }

  func decoded() throws -> Block {
    var block = Block(extent, try table().loaded())
    block.endsBase = header.endsBase
    return block
  }
}

/// A change, and where its value is.
package struct ArchivedChange: Sendable {
  /// Without the value.
  package let change: ObjectChange
  let block: StoredBlock
  let range: Range<Int>

  package var position: ArchivePosition { .init(block.extent.incarnation, change.revision) }
}

extension [ArchivedChange] {
  private struct BlockID: Hashable {
    let source: ObjectIdentifier
    let offset: Int
  }

  /// Returns the changes with their values. Each block is read once.
  package func loaded() throws -> [ObjectChange] {
    var changes = map(\.change)
    let places = Dictionary(grouping: indices.filter { !self[$0].range.isEmpty }) {
      BlockID(source: ObjectIdentifier(self[$0].block.source), offset: self[$0].block.offset)
    }
    for group in places.values {
      let values = try self[group[0]].block.values()
      // A copy, so that the rest of the block leaves the memory.
      for place in group { changes[place].value = [UInt8](values[self[place].range])[...] }
    }
    return changes
  }
}
