// Writes a whole datastore into a file, at one revision.

import Basics
import Crypto
package import Datastore
import Membership
import Platform

/// What was exported.
package struct DatastoreExport: Sendable {
  package private(set) var revision: Revision = 0
  package private(set) var content = ContentSummary()
  /// What the records count towards a datastore's limit.
  private(set) var countedSize = 0
  /// Keys whose values are damaged, so that they are missing here.
  package private(set) var damagedKeys: [Key] = []
  /// What is wrong with the files that were read; empty if they are intact.
  package private(set) var damage: [String] = []
  /// The address of an API server that uses the datastore. Each renews a key with a lease of 15 s,
  /// and removes it when it stops.
  private(set) var apiServer: String?

  private var hash = SHA256()
  /// The pieces that are not written yet.
  private var page: [UInt8] = []
  /// For how many seconds each lease was granted; nil if it is over.
  private var leases: [LeaseID: Int64?] = [:]
  private var writtenLeases: Set<LeaseID> = []

  /// Writes the records of a running datastore in the format of `ExportFormat`.
  ///
  /// Records whose lease is over are left out, because the server is about to delete them.
  package static func write(
    _ datastore: RemoteDatastore, to write: ([UInt8]) throws -> Void
  ) async throws -> DatastoreExport {
    var export = DatastoreExport()
    try export.begin(at: try await datastore.revision(), write)
    try await datastore.forEachPage(at: export.revision) { records in
      for record in records {
        let lease = record.fields.lease
        if lease != 0, export.leases[lease] == nil {
          export.leases[lease] = .some(try await datastore.seconds(of: lease))
        }
        try export.add(record, write)
      }
      try export.flush(write)
    }
    return try export.finish(write)
  }

  /// Writes the intact records of a store that no node serves.
  package static func write(
    _ store: Store, damage: [String] = [], to write: ([UInt8]) throws -> Void
  ) throws -> DatastoreExport {
    if store.isLoading {
      throw Failure("this node has only a part of a copy, which no client can use", .timedOut)
    }
    var export = DatastoreExport()
    export.damage = damage
    for (id, lease) in store.leases { export.leases[id] = lease.terms.seconds }
    try export.begin(at: store.revision, write)
    export.damagedKeys = try store.forEachReadable { try export.add($0, write) }
    try export.flush(write)
    return try export.finish(write)
  }

  /// About so many bytes are written at once, in whole pieces. A damaged backup loses whole pages.
  private static let pageSize = 32 << 10

  private mutating func begin(at revision: Revision, _ write: ([UInt8]) throws -> Void) throws {
    self.revision = revision
    page = ExportFormat.firstLine + ExportFormat.piece(.start, ExportFormat.bytes(revision))
    try flush(write)
  }

  private mutating func finish(_ write: ([UInt8]) throws -> Void) throws -> DatastoreExport {
    content.finish()
    let end = ExportFormat.piece(.end, ExportFormat.bytes(UInt64(content.records)))
    hash.update(data: end)
    try write(end + Array(hash.finalize()))
    return self
  }

  private mutating func flush(_ write: ([UInt8]) throws -> Void) rethrows {
    hash.update(data: page)
    try write(page)
    page = []
  }

  /// Adds a record, after its lease if that is new; nothing if the lease is over.
  private mutating func add(_ record: Record, _ write: ([UInt8]) throws -> Void) rethrows {
    let lease = record.fields.lease
    if lease != 0 {
      guard let seconds = leases[lease] ?? nil else { return }
      if writtenLeases.insert(lease).inserted {
        page += ExportFormat.piece(
          .lease,
          ExportFormat.bytes(UInt64(bitPattern: lease))
            + ExportFormat.bytes(UInt64(bitPattern: seconds)))
      }
      let parts = String(decoding: record.key, as: UTF8.self).split(separator: "/")
      if parts.dropLast().last == "masterleases" { apiServer = parts.last.map(String.init) }
    }
    countedSize += record.countedSize
    let encoded = ExportFormat.encode(record)
    content.add(encoded, hasLease: lease != 0)
    page += ExportFormat.piece(.record, encoded)
    if page.count > Self.pageSize { try flush(write) }
  }
}
