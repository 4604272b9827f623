// The state of the datastore: all keys at all revisions since the last compaction.
//
// Each node has the same state after the same requests. The newest records are in memory, the
// others on the disk. A record never changes; a later one of the same key points to it.

/// The state machine of the datastore.
package struct Store: Sendable {
  /// The newest revision.
  package internal(set) var revision: Revision = 1
  /// The revision of the last compaction; 0 if there was none. Older revisions cannot be read.
  package internal(set) var compacted: Revision = 0
  /// The number of the copy that is being loaded; 0 if none is.
  package internal(set) var copy: UInt64 = 0
  var recent = RecentRecords()
  /// The records on the disk; none while the disk still has those that a copy replaces.
  var disk: any DurableRecords
  var wholeDisk: any DurableRecords
  /// How often a copy has replaced everything here, and on the disk.
  var replacements = 0
  var replacementsOnDisk = 0
  /// How many keys have a value.
  package internal(set) var keyCount = 0
  /// The sum of the digests of all keys that have a value. A write changes it by two records, so
  /// members can compare their objects at no cost, however many they have.
  package internal(set) var digest: UInt64 = 0
  package internal(set) var leases: [LeaseID: Lease] = [:]
  /// Leases that were granted or ended since the last flush.
  var changedLeases: Set<LeaseID> = []

  package struct Lease: Hashable, Sendable {
    package var terms: LeaseLifetime
    /// The newest records of its keys.
    package var records: Set<RecordID> = []
  }

  /// What the store's disk has apart from the records.
  package struct Summary: Hashable, Sendable {
    package var revision: Revision = 1
    package var compacted: Revision = 0
    package var copy: UInt64 = 0
    /// Nil if it has to be computed from the records, as for files of 0.2.0.
    package var digest: UInt64?
    package var leases: [LeaseID: LeaseLifetime] = [:]

    package init() {}
  }

  /// Opens a store.
  /// - Parameter summary: What was stored with the records.
  package init(disk: any DurableRecords = NoDurableRecords(), summary: Summary = Summary()) throws {
    self.disk = disk
    wholeDisk = disk
    revision = summary.revision
    compacted = summary.compacted
    copy = summary.copy
    for (id, terms) in summary.leases { leases[id] = Lease(terms: terms) }
    var keyCount: Int = 0
    var attached: [RecordPointer] = []
    var undigested: [RecordID] = []
    try disk.forEachKey(in: KeyRange([], end: [0])) { _, pointer in
      if !pointer.isDeletion { keyCount += 1 }
      if !pointer.isDeletion, summary.digest == nil { undigested.append(pointer.id) }
      if pointer.hasLease { attached.append(pointer) }
      return true
    }
    self.keyCount = keyCount
    digest = summary.digest ?? 0
    for id in undigested.sorted() { digest &+= digest(of: id) }
    for pointer in attached { leases[try lease(of: pointer)]?.records.insert(pointer.id) }
  }

  private func lease(of pointer: RecordPointer) throws -> LeaseID {
    pointer.hasLease ? try pointer.share?.lease ?? fields(at: pointer.id)?.lease ?? 0 : 0
  }

  /// Returns the digest of a record; 0 if it is damaged. Other members then find a difference.
  private func digest(of id: RecordID) -> UInt64 {
    var digest: UInt64 = 0
    _ = try? withRecord(at: id) { fields, key, value in digest = fields.digest(key, value) }
    return digest
  }

  // MARK: Applying

  /// Applies a request.
  /// - Parameter returnsRecords: Whether the caller wants the records that the request asks for.
  /// - Throws: An error of the disk. The state is undefined then.
  package mutating func apply(
    _ request: StoreRequest, returnsRecords: Bool = true
  ) throws -> StoreResult {
    if case .load(let part) = request { return try load(part) }
    if isLoading { return .refused(.loading) }
    switch request {
    case .load: return .loaded
    case .operation(let operation):
      return try apply(operation, returnsRecords: returnsRecords)
    case .compact(let revision):
      guard revision > compacted else { return .refused(.compacted) }
      guard revision <= self.revision else { return .refused(.futureRevision) }
      compacted = revision
      return .compacted
    case .grantLease(let id, let seconds):
      guard leases[id] == nil else { return .refused(.leaseExists) }
      leases[id] = Lease(terms: LeaseLifetime(seconds: seconds))
      changedLeases.insert(id)
      return .lease(id, seconds: seconds)
    case .revokeLease(let id, let renewals):
      guard let lease = leases[id], renewals == nil || renewals == lease.terms.renewals else {
        return .refused(.leaseNotFound)
      }
      try deleteKeys(of: lease)
      leases[id] = nil
      changedLeases.insert(id)
      return .lease(id, seconds: lease.terms.seconds)
    case .renewLease(let id):
      guard let seconds = leases[id]?.terms.seconds else { return .refused(.leaseNotFound) }
      leases[id]?.terms.renewals += 1
      changedLeases.insert(id)
      return .lease(id, seconds: seconds)
    }
  }

  /// Deletes the keys of a lease in one revision.
  private mutating func deleteKeys(of lease: Lease) throws {
    var writer = Writer(revision: revision + 1)
    var found: [FoundKey] = []
    for key in try keys(of: lease) {
      if let pointer = try newest(of: key), !pointer.isDeletion { found.append((key, pointer)) }
    }
    try delete(sorted: found, &writer)
    finish(writer)
  }

  /// The records that one request writes. They share a revision.
  struct Writer {
    let revision: Revision
    var part: UInt32 = 0
    /// Whether each transaction of the request succeeds, in the order in which they are done.
    var outcomes: [Bool] = []
    /// The bytes that the records of the result may still take.
    var room = Store.maxResultBytes
    var hasWritten: Bool { part > 0 }
  }

  mutating func finish(_ writer: Writer) {
    if writer.hasWritten { revision = writer.revision }
  }

  /// Writes the next value of a key.
  mutating func write(
    _ key: Key, _ value: ArraySlice<UInt8>, created: Revision, version: UInt64, lease: LeaseID,
    after previous: RecordPointer?, _ writer: inout Writer
  ) throws {
    let id = try nextID(after: previous, &writer)
    if lease != 0 { leases[lease]?.records.insert(id) }
    let fields = RecordFields(
      id: id, created: created, version: version, lease: lease, previous: previous?.id)
    keyCount += 1
    digest &+= fields.digest(key.span, value.span)
    recent.append(Record(fields: fields, key: key, value: value))
  }

  /// A key, and its newest record.
  typealias FoundKey = (key: Key, pointer: RecordPointer)

  /// Deletes keys, of which there may be a million. Their values need not be read.
  mutating func delete(sorted found: [FoundKey], _ writer: inout Writer) throws {
    let first = RecordID(writer.revision, writer.part)
    for each in found { _ = try nextID(after: each.pointer, &writer) }
    recent.append(deletionsOf: found, from: first)
  }

  /// Takes a key's value out of the state, and returns the id of the record that replaces it.
  private mutating func nextID(
    after previous: RecordPointer?, _ writer: inout Writer
  ) throws -> RecordID {
    if let previous, !previous.isDeletion {
      if previous.hasLease { leases[try lease(of: previous)]?.records.remove(previous.id) }
      keyCount -= 1
      digest &-= previous.share?.digest ?? digest(of: previous.id)
    }
    writer.part += 1
    return RecordID(writer.revision, writer.part - 1)
  }

  // MARK: Flushing

  /// What the disk lacks.
  package struct Flush: Sendable {
    package var records: [Record]
    package var summary: Summary
    /// Leases to write, or to remove if nil.
    package var leases: [LeaseID: LeaseLifetime?]
    /// Whether the disk has to remove everything else.
    package var replacesAll: Bool
    let replacements: Int
  }

  /// The memory of the records that the disk lacks, about.
  package var unflushedSize: Int { recent.size }
  package var unflushedCount: Int { recent.records.count }
  package var unflushedKeys: [Key] { recent.keys }

  /// Returns everything that the disk lacks. `flushed` must follow before the next call.
  package mutating func takeFlush() -> Flush {
    var summary = Summary()
    summary.revision = revision
    summary.compacted = compacted
    summary.copy = copy
    summary.digest = digest
    let changed = changedLeases.map { (id: LeaseID) in (id, self.leases[id]?.terms) }
    let leases = Dictionary(uniqueKeysWithValues: changed)
    changedLeases = []
    return Flush(
      records: recent.records, summary: summary, leases: leases,
      replacesAll: replacements != replacementsOnDisk, replacements: replacements)
  }

  /// Records that a flush failed: the next one repeats it.
  package mutating func retry(_ flush: Flush) { changedLeases.formUnion(flush.leases.keys) }

  /// Records that the disk has everything up to a flush.
  package mutating func flushed(_ flush: Flush) {
    // A copy that began during the flush replaces all records on the disk.
    guard flush.replacements == replacements else { return }
    if flush.replacesAll {
      replacementsOnDisk = replacements
      disk = wholeDisk
    }
    if let last = flush.records.last { recent.removeAll(through: last.id) }
  }

  /// Goes on with another disk that has the same records. No flush may be under way.
  package mutating func move(to disk: any DurableRecords) {
    wholeDisk = disk
    if replacements == replacementsOnDisk { self.disk = disk }
  }
}
