// Checks an exported file as a whole, and then reads its records in any order.

import Crypto
package import Datastore
package import LocalNode

#if canImport(Glibc)
  import Glibc
#endif

/// An exported file whose content was checked. Only the places of the records are in memory.
package final class ExportedFile {
  struct Entry {
    var revision: Revision
    var offset: Int
    var size: Int
  }

  private let file: ReadableFile
  package private(set) var revision: Revision = 0
  private(set) var leases: [LoadRequest.GrantedLease] = []
  /// In the order of their revisions.
  private(set) var entries: [Entry] = []
  package private(set) var content = ContentSummary()
  /// What the records count towards a datastore's limit.
  package private(set) var countedSize = 0

  /// Opens a file and checks it.
  /// - Parameters:
  ///   - path: `-` for standard input.
  ///   - folder: Where to keep what comes from standard input or a pipe, which is read only once.
  /// - Throws: `Failure` with exit code 65 if the file is damaged or something else.
  package convenience init(_ path: String, keepingIn folder: DataDirectory) throws(Failure) {
    let file = try ReadableFile(path)
    guard !file.isSeekable else {
      try self.init(checking: file)
      return
    }
    let copy = try ReadableFile(unnamedIn: folder)
    while let bytes = try file.next() { try copy.append(bytes) }
    try copy.rewind()
    try self.init(checking: copy)
  }

  /// Creates an export without any record.
  package convenience init(emptyIn folder: DataDirectory) throws {
    let file = try ReadableFile(unnamedIn: folder)
    _ = try DatastoreExport.write(try Store()) { try file.append($0) }
    try file.rewind()
    try self.init(checking: file)
  }

  /// Checks a file that this program has written.
  package init(checking file: ReadableFile) throws(Failure) {
    self.file = file
    var reader = PieceReader(file)
    let beginning = try reader.take(ExportFormat.firstLine.count)
    guard beginning == ExportFormat.firstLine[...] else {
      throw Self.noExport(file.path, beginning: beginning)
    }
    var known: Set<LeaseID> = [0]
    var lastKey: Key = []
    var count: UInt64?
    while count == nil {
      let (kind, content, offset) = try reader.piece()
      switch kind {
      case .start: revision = ExportFormat.number(content)
      case .lease:
        let lease = ExportFormat.lease(content)
        leases.append(lease)
        known.insert(lease.id)
      case .record:
        guard let record = try? Record(message: content), record.id.revision <= revision,
          lastKey.span.compare(to: record.key.span) < 0, known.contains(record.fields.lease)
        else { throw reader.damage("a record is not valid or not in its place") }
        lastKey = record.key
        entries.append(Entry(revision: record.id.revision, offset: offset, size: content.count))
        countedSize += record.countedSize
        self.content.add(Array(content), hasLease: record.fields.lease != 0)
      case .end: count = ExportFormat.number(content)
      }
    }
    let digest = reader.digest
    guard try reader.take(ExportFormat.digestSize) == digest[...], try reader.isAtEnd,
      count == UInt64(entries.count)
    else { throw reader.damage("its SHA-256 or the number of its records is wrong") }
    guard ExportFormat.revisions.contains(revision), entries.allSatisfy({ $0.revision <= revision })
    else { throw reader.damage("its revision is not valid") }
    content.finish()
    entries.sort { ($0.revision, $0.offset) < ($1.revision, $1.offset) }
  }

  private static func noExport(_ path: String, beginning: ArraySlice<UInt8>) -> Failure {
    let text =
      if beginning.starts(with: "muster backup".utf8) {
        "is a backup of a whole cluster, and nothing was changed. To go back to it, stop muster on "
          + "all control-plane nodes, and run on one of them: muster restore FILE"
      } else if beginning.starts(with: "muster-history".utf8) {
        "is an exported history, which has no objects. Use: muster import FILE --seed"
      } else {
        "is not what muster datastore export writes, or a newer version wrote it"
      }
    return Failure("\(path) \(text)", exitCode: 65)
  }

  /// Opens a file that has the intact pages of an export, to `load` it.
  package init(_ pages: ExportPages, in file: ReadableFile) {
    self.file = file
    revision = pages.revision
    leases = pages.leases.map { LoadRequest.GrantedLease(id: $0.key, seconds: $0.value) }
    entries = pages.entries.sorted { ($0.revision, $0.offset) < ($1.revision, $1.offset) }
  }

  /// Passes everything to a store in this process, as the parts of a copy: one for each revision.
  package func load(_ apply: (LoadRequest) throws -> Void) throws {
    var part = LoadRequest(copy: Random.number())
    (part.isFirst, part.leases) = (true, leases)
    for entry in entries {
      if part.records.last?.id.revision != entry.revision {
        try apply(part)
        part = LoadRequest(copy: part.copy)
      }
      part.records.append(try record(entry))
    }
    part.revision = revision
    try apply(part)
  }

  func record(_ entry: Entry) throws(Failure) -> Record {
    let bytes = try file.read(at: entry.offset, count: entry.size)
    do throws(MalformedMessage) {
      return try Record(message: bytes[...])
    } catch {
      throw Failure("\(file.path) was changed while it was read", exitCode: 65)
    }
  }
}

/// Reads a file from its beginning to its end, and hashes it.
private struct PieceReader {
  private let file: ReadableFile
  private var buffer: ArraySlice<UInt8> = []
  /// The number of bytes that were taken.
  private var offset = 0
  private var hash = SHA256()

  init(_ file: ReadableFile) { self.file = file }

  /// The SHA-256 of everything that was taken.
  var digest: [UInt8] { Array(hash.finalize()) }

  func damage(_ reason: String) -> Failure {
    Failure(
      "\(file.path) is damaged near byte \(offset): \(reason). Nothing was changed; use another "
        + "copy of it", exitCode: 65)
  }

  /// Returns the next bytes.
  mutating func take(_ count: Int) throws(Failure) -> ArraySlice<UInt8> {
    if buffer.count < count {
      var bytes = Array(buffer)
      while bytes.count < count {
        guard let more = try file.next() else { throw damage("it ends too early") }
        bytes += more
      }
      buffer = bytes[...]
    }
    let taken = buffer.prefix(count)
    buffer = buffer.dropFirst(count)
    offset += count
    hash.update(data: taken)
    return taken
  }

  var isAtEnd: Bool {
    mutating get throws(Failure) {
      guard buffer.isEmpty else { return false }
      return try file.next() == nil
    }
  }

  /// Returns the next piece, and the place of its content in the file.
  mutating func piece() throws(Failure) -> (ExportFormat.Kind, ArraySlice<UInt8>, Int) {
    let head = try take(5)
    let length = ExportFormat.number(head.dropFirst())
    guard let kind = head.first.flatMap({ ExportFormat.Kind(rawValue: $0) }),
      length <= UInt64(ExportFormat.maxPiece)
    else { throw damage("a piece has no known kind") }
    let start = offset
    return (kind, try take(Int(length)), start)
  }
}
