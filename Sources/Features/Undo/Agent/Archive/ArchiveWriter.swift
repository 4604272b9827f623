// New blocks are appended to the newest file. When that is large or old, it is written again as
// one block, which compresses better and is searched faster. All other files appear by a rename.

import Basics
package import Datastore
import Glibc
import Membership
import NodeKit
import Platform

/// Changes an archive. Only the agent has one.
package struct ArchiveWriter: Sendable {
  private static let openBlockLimit = 1000
  /// A file of so few blocks would gain too little from being written again.
  private static let fewBlocks = 4
  /// The longest time that the open file of changes covers.
  static let openTimeLimit = Duration.seconds(6 * 3600)

  private let files: DataDirectory
  package private(set) var catalog: Catalog
  /// The file to which blocks are appended, with their number and their expanded size.
  private var open: (segment: Segment, blocks: Int, size: Int)?
  /// For each key, the revision up to which no value may be stored.
  private(set) var forgotten: [ObjectKey: Revision] = [:]
  /// Who takes the room of each file, once the archive has been full.
  var usage: [Segment: [Share: Int]] = [:]

  package var reader: ArchiveReader { ArchiveReader(directory: files.path, catalog) }

  /// Opens an archive, and removes what a crash has left.
  package init(directory: String) throws {
    files = DataDirectory(directory)
    try files.makeDirectory(directory)
    catalog = try ArchiveReader(directory: directory).catalog
    let names = Set(catalog.segments.map(\.name))
    for name in try PathReader.names(in: directory) where !names.contains(name) {
      try files.removeTree("\(directory)/\(name)")
    }
    // After a power cut, the last block may have its header and lack the rest.
    if let newest = catalog.segments.last(where: { !$0.isBase }) {
      try dropDamage(in: newest)
      if let rest = catalog.segments.last(where: { $0.name == newest.name }) { try seal(rest) }
    }
  }

  // MARK: Changes

  /// Adds the changes that follow the newest ones.
  package mutating func append(_ block: Block) throws {
    try append(encoded: withheld(block).encoded())
  }

  /// Adds blocks of a peer as far as they follow the newest changes.
  package mutating func append(received bytes: [UInt8]) throws {
    for block in try BlockSource(received: bytes).blocks() {
      guard let head = catalog.runs.last?.end, block.extent.has(head), block.extent.end > head
      else { continue }
      try append(encoded: try allowedBytes(of: block))
    }
  }

  private mutating func append(encoded bytes: [UInt8]) throws {
    guard let header = try BlockSource(received: bytes).blocks().first?.header else {
      throw Failure("a revision has more changes than the archive takes")
    }
    var (segment, blocks, size) = open ?? (Segment(header.extent, size: 0), 0, 0)
    let path = reader.path(segment)
    open = nil
    if blocks == 0 {
      try files.write(bytes, to: path)
    } else {
      try Self.write(bytes, to: path, at: segment.size)
    }
    segment.extent.extend(by: header.extent)
    segment.size += bytes.count
    blocks += 1
    size += header.parts.reduce(0) { $0 + $1.expandedSize }
    catalog.add(segment)
    if size < Block.usualSize, blocks < Self.openBlockLimit,
      segment.extent.endTime - segment.extent.startTime < Self.openTimeLimit
    {
      open = (segment, blocks, size)
    } else {
      try seal(segment)
    }
  }

  private static func write(_ bytes: [UInt8], to path: String, at offset: Int) throws {
    let descriptor = Glibc.open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_CREAT, 0o600)
    guard descriptor >= 0 else { throw Failure.system("write", path) }
    defer { close(descriptor) }
    guard lseek(descriptor, off_t(offset), SEEK_SET) >= 0, FileSystem.write(bytes, to: descriptor),
      fdatasync(descriptor) == 0
    else { throw Failure.system("write", path) }
  }

  private mutating func seal(_ segment: Segment) throws {
    if open?.segment.name == segment.name { open = nil }
    if try reader.blocks(of: segment).count > Self.fewBlocks { try join([segment]) }
  }

  /// Writes files of changes that follow one another as one block, in the place of the first.
  mutating func join(_ segments: [Segment]) throws {
    var whole = Block(segments[0].extent, [])
    var seen = whole.extent.after
    for segment in segments {
      whole.extent.extend(by: segment.extent)
      for block in try reader.blocks(of: segment) {
        whole.changes += try block.decoded().changes.filter { $0.revision > seen }
        seen = max(seen, block.extent.through)
      }
    }
    try store(whole.encoded())
    for segment in segments.dropFirst() { try remove(segment) }
  }

  /// Writes a whole file.
  private mutating func store(_ bytes: [UInt8]) throws {
    let source = BlockSource(received: bytes)
    guard let segment = Segment(try source.blocks()) else { throw source.damage }
    if open?.segment.name == segment.name { open = nil }
    try files.write(bytes, to: reader.path(segment))
    catalog.add(segment)
  }

  /// Adds a whole file of changes from a peer.
  package mutating func add(received bytes: [UInt8]) throws {
    try store(try BlockSource(received: bytes).blocks().flatMap(allowedBytes))
  }

  // MARK: Bases

  /// A base that is being written.
  package struct Draft: Sendable {
    fileprivate var size = 0
    package fileprivate(set) var blocks: Int = 0
    package fileprivate(set) var isWhole: Bool = false

    package init() {}
  }

  private var draftPath: String { files.path + "/draft" }

  private func add(_ bytes: [UInt8], to draft: inout Draft) throws {
    if draft.blocks == 0 { try files.remove(draftPath) }
    try Self.write(bytes, to: draftPath, at: draft.size)
    draft.size += bytes.count
    draft.blocks += 1
  }

  private mutating func finish(_ draft: inout Draft) throws {
    guard let segment = Segment(try BlockSource(path: draftPath)?.blocks() ?? []) else {
      throw DamagedArchive(path: draftPath)
    }
    try files.move(draftPath, to: reader.path(segment))
    catalog.add(segment)
    draft.isWhole = true
  }

  /// Adds the next blocks of a peer's base.
  package mutating func add(received bytes: [UInt8], to draft: inout Draft) throws {
    let source = BlockSource(received: bytes)
    let blocks = try source.blocks()
    guard let last = blocks.last else { throw source.damage }
    for block in blocks { try add(try allowedBytes(of: block), to: &draft) }
    if last.header.endsBase { try finish(&draft) }
  }

  static func objects(at extent: Extent) -> RangeRequest {
    var all = RangeRequest(keys: .prefix(Array(ObjectKey.prefix.utf8)))
    all.revision = extent.through
    return all
  }

  /// Writes all objects of a datastore, at a revision that is not compacted.
  /// - Parameter namespaces: those whose values are withheld.
  /// - Returns: false if they take more than `limit` bytes.
  package mutating func addBase(
    _ extent: Extent, of store: Store, limit: Int, without namespaces: Set<String> = []
  ) throws -> Bool {
    if let open { try seal(open.segment) }
    var draft = Draft()
    var block = Block(extent, [])
    var size = 0
    _ = try store.range(Self.objects(at: extent)) { fields, key, value in
      guard draft.size <= limit, let key = ObjectKey(archiving: key.array) else { return }
      var object = ObjectChange(.created, of: key, at: fields.id.revision)
      object.keep(value.array[...])
      if !namespaces.isEmpty, namespaces.contains(key.parts.namespace) { object.withhold() }
      block.changes.append(object)
      size += value.count
      guard size >= Block.usualSize else { return }
      try add(withheld(block).encoded(), to: &draft)
      block.changes = []
      size = 0
    }
    block.endsBase = true
    try add(withheld(block).encoded(), to: &draft)
    guard draft.size <= limit else {
      try files.remove(draftPath)
      return false
    }
    try finish(&draft)
    return true
  }

  // MARK: Removing

  /// Deletes the files that another catalog lacks, the oldest first.
  package mutating func keep(only kept: Catalog) throws {
    guard kept != catalog else { return }
    let names = Set(kept.segments.map(\.name))
    for segment in catalog.segments where !names.contains(segment.name) { try remove(segment) }
  }

  mutating func remove(_ segment: Segment) throws {
    if open?.segment.name == segment.name { open = nil }
    try files.remove(reader.path(segment))
    catalog.remove(segment)
  }

  /// Verifies a file, and keeps only the changes before its first damage.
  /// - Returns: whether it was damaged.
  @discardableResult
  package mutating func dropDamage(in segment: Segment) throws -> Bool {
    var intact: [StoredBlock] = []
    do {
      for block in try BlockSource(path: reader.path(segment))?.blocks() ?? [] {
        _ = try block.verifiedBytes()
        intact.append(block)
      }
    } catch is DamagedArchive {
      // What is missing shows below.
    }
    let rest = Segment(intact)
    if rest == segment { return false }
    if rest?.name == segment.name {
      try store(try intact.flatMap { try $0.verifiedBytes() })
    } else {
      try remove(segment)
    }
    return true
  }

  /// Removes the values that keys had up to some revisions, and stores none of them from now on.
  package mutating func forget(_ revisions: [String: Revision]) throws {
    let all = Dictionary(revisions.map { (ObjectKey(recorded: $0), $1) }, uniquingKeysWith: max)
    guard all != forgotten else { return }
    let earlier = forgotten
    forgotten = all
    do {
      for segment in catalog.segments
      where try reader.blocks(of: segment).contains(where: hasForgottenValue) {
        try rewrite(segment, with: allowedBytes)
      }
    } catch {
      forgotten = earlier
      throw error
    }
  }

  /// Writes a file again, block by block.
  mutating func rewrite(_ segment: Segment, with bytes: (StoredBlock) throws -> [UInt8]) throws {
    let blocks = try reader.blocks(of: segment)
    guard segment.isBase else { return try store(try blocks.flatMap(bytes)) }
    var draft = Draft()
    for block in blocks { try add(try bytes(block), to: &draft) }
    try finish(&draft)
  }

  private func isForgotten(_ change: ObjectChange) -> Bool {
    change.action != .deleted && change.revision <= forgotten[change.key] ?? 0
  }

  private func hasForgottenValue(_ block: StoredBlock) throws -> Bool {
    let words = forgotten.keys.map { SearchWord.object($0.parts.resource, $0.parts.name) }
    guard try words.contains(where: { try block.mayHave([$0]) }) else { return false }
    return try block.table().contains { isForgotten($0.change) && !$0.change.isWithheld }
  }

  private func withheld(_ block: Block) -> Block { block.withholding(isForgotten) }

  private func allowedBytes(of block: StoredBlock) throws -> [UInt8] {
    try hasForgottenValue(block) ? withheld(block.decoded()).encoded() : block.verifiedBytes()
  }
}
