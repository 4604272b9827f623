// Reads an export of which pages may be missing. A page is what `DatastoreExport` passes in one
// call: whole pieces. The caller has proven each page, so the hash at the end is not needed.

import Basics
import Datastore
import Membership
import Platform

/// The records in the intact pages of an export.
package struct ExportPages {
  /// Their offsets count only the intact pages.
  private(set) var entries: [ExportIndex.Entry] = []
  private(set) var revision: Revision = 1
  /// The seconds of each lease.
  private(set) var leases: [LeaseID: Int64] = [:]
  private var size = 0
  /// What the records count towards a datastore's limit.
  package private(set) var countedSize = 0
  /// The number of records that were exported; nil until the end was read.
  private var total: UInt64?
  private var lastKey: Key?
  /// The intact keys around the missing pages.
  private var gaps: [(after: Key?, before: Key?)] = []
  private var isInGap = false

  /// The time that a record gets if its lease was in a missing page.
  private static let lostLeaseSeconds: Int64 = 60

  package init() {}

  /// The number of intact records.
  package var count: Int { entries.count }

  /// Records that pages are missing before the next one.
  package mutating func addGap() { isInGap = true }

  /// Reads the next intact page.
  package mutating func add(_ page: [UInt8]) throws {
    defer { size += page.count }
    var rest = page[...]
    if rest.starts(with: ExportFormat.firstLine) { rest.removeFirst(ExportFormat.firstLine.count) }
    while total == nil, let byte = rest.popFirst() {
      let length = Int(ExportFormat.number(rest.prefix(4)))
      let content = rest.dropFirst(4).prefix(length)
      guard let kind = ExportFormat.Kind(rawValue: byte), content.count == length else {
        throw Failure("the objects were exported by a newer version of muster", .damaged)
      }
      rest = rest[content.endIndex...]
      switch kind {
      case .start: revision = max(revision, ExportFormat.number(content))
      case .lease:
        let lease = ExportFormat.lease(content)
        leases[lease.id] = lease.seconds
      case .record: add(try Record(message: content), at: size + content.startIndex, size: length)
      case .end: total = ExportFormat.number(content)
      }
      guard ExportFormat.revisions.contains(revision) else {
        throw Failure("the objects have a revision that is not valid", .damaged)
      }
    }
  }

  private mutating func add(_ record: Record, at offset: Int, size: Int) {
    if isInGap { gaps.append((lastKey, record.key)) }
    isInGap = false
    lastKey = record.key
    revision = max(revision, record.id.revision)
    countedSize += record.countedSize
    let lease = record.fields.lease
    if lease != 0, leases[lease] == nil { leases[lease] = Self.lostLeaseSeconds }
    entries.append(ExportIndex.Entry(revision: record.id.revision, offset: offset, size: size))
  }

  /// The ranges of keys that are missing, in words.
  package var losses: [String] {
    guard total != UInt64(count) else { return [] }
    func bound(_ word: String, _ key: Key?) -> String? {
      key.map { "\(word) \(quoted(String(decoding: $0, as: UTF8.self)))" }
    }
    let ranges = gaps + (isInGap || total == nil ? [(after: lastKey, before: nil)] : [])
    return ranges.map { range in
      let bounds = [bound("after", range.after), bound("before", range.before)].compactMap { $0 }
      return bounds.isEmpty ? "all objects" : "the objects " + bounds.joined(separator: " and ")
    }
  }
}
