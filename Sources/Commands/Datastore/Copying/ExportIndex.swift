// Checks an export as a whole, and notes where its records are.

import Basics
import Crypto
package import Datastore
import Membership
import Platform

/// What an export has, without its keys and values.
package struct ExportIndex {
  struct Entry {
    var revision: Revision
    var offset: Int
    var size: Int
  }

  package private(set) var revision: Revision = 0
  private(set) var leases: [LoadRequest.GrantedLease] = []
  /// In the order of their revisions.
  private(set) var entries: [Entry] = []
  package private(set) var content = ContentSummary()
  /// What the records count towards a datastore's limit.
  package private(set) var countedSize = 0

  /// - Parameters:
  ///   - name: What messages call the file.
  ///   - next: Returns its next bytes; nil at the end.
  /// - Throws: `Failure` with exit code 65 if it is damaged or something else.
  init(checking name: String, next: @escaping () throws(Failure) -> [UInt8]?) throws(Failure) {
    var reader = PieceReader(name: name, next: next)
    let beginning = try reader.take(ExportFormat.firstLine.count)
    guard beginning == ExportFormat.firstLine[...] else {
      throw Self.noExport(name, beginning: beginning)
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
          + "all servers, and run on one of them: muster restore FILE"
      } else if beginning.starts(with: "muster-history".utf8) {
        "is an exported history, which has no objects. Use: muster import FILE --seed"
      } else {
        "is not what muster datastore export writes, or a newer version wrote it"
      }
    return Failure("\(path) \(text)", .damaged)
  }

  init(_ pages: ExportPages) {
    revision = pages.revision
    leases = pages.leases.map { LoadRequest.GrantedLease(id: $0.key, seconds: $0.value) }
    entries = pages.entries.sorted { ($0.revision, $0.offset) < ($1.revision, $1.offset) }
  }

  /// Passes everything on as the parts of a copy: one for each revision.
  func load(copy: UInt64, _ record: (Entry) throws -> Record, _ apply: (LoadRequest) throws -> Void)
    throws
  {
    var part = LoadRequest(copy: copy)
    part.isFirst = true
    part.leases = leases
    for entry in entries {
      if part.records.last?.id.revision != entry.revision {
        try apply(part)
        part = LoadRequest(copy: copy)
      }
      part.records.append(try record(entry))
    }
    part.revision = revision
    try apply(part)
  }
}

/// Reads a file from its beginning to its end, and hashes it.
private struct PieceReader {
  private let name: String
  private let next: () throws(Failure) -> [UInt8]?
  private var buffer: ArraySlice<UInt8> = []
  /// The number of bytes that were taken.
  private var offset = 0
  private var hash = SHA256()

  init(name: String, next: @escaping () throws(Failure) -> [UInt8]?) {
    self.name = name
    self.next = next
  }

  /// The SHA-256 of everything that was taken.
  var digest: [UInt8] { Array(hash.finalize()) }

  func damage(_ reason: String) -> Failure {
    Failure(
      "\(name) is damaged near byte \(offset): \(reason). Nothing was changed; use another "
        + "copy of it", .damaged)
  }

  /// Returns the next bytes.
  mutating func take(_ count: Int) throws(Failure) -> ArraySlice<UInt8> {
    if buffer.count < count {
      var bytes = Array(buffer)
      while bytes.count < count {
        guard let more = try next() else { throw damage("it ends too early") }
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
      return try next() == nil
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
