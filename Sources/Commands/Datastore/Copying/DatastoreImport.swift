// Loads an exported datastore into another one.

import Basics
package import Datastore
import DatastoreServer
import Membership
package import Platform

/// Loads a copy into muster's datastore.
package struct DatastoreImport {
  private let file: ExportedFile
  private let target: RemoteDatastore
  /// Whether keys that are there are removed.
  private let replacesKeys: Bool
  /// Called with the number of records that were loaded so far.
  private let progress: (Int) -> Void

  /// A part of the copy has about so many bytes.
  private static let partSize = 1 << 20
  /// The server takes no larger message.
  private static let maxPartSize = 2 << 20 - 4096

  package init(
    _ file: ExportedFile, into target: RemoteDatastore, replacesKeys: Bool,
    progress: @escaping (Int) -> Void
  ) {
    self.file = file
    self.target = target
    self.replacesKeys = replacesKeys
    self.progress = progress
  }

  /// Loads all records, and compares them with the file afterwards.
  /// - Parameter confirm: Called before the last part, with which the datastore begins to serve. If
  ///   it throws, the datastore goes on to refuse clients.
  /// - Returns: The revision of the datastore.
  package func run(confirm: () async throws -> Void = {}) async throws -> Revision {
    do {
      let revision = try await load(confirm)
      try await compare(at: revision)
      return revision
    } catch let status as GRPCStatus where status == .hasKeys {
      throw Self.hasKeys
    } catch let status as GRPCStatus where status == .wrongPart {
      throw Failure(
        "another import into \(target.name) was begun and goes on; this one has ended", .timedOut)
    } catch let failure as Failure {
      throw failure
    } catch {
      throw Failure(
        "\(target.failure(error)). Run the same command again: until a copy is complete, the "
          + "datastore refuses clients", .timedOut)
    }
  }

  /// The error if the datastore has keys, without `--force`.
  package static let hasKeys = Failure(
    "this cluster's datastore has keys already, and nothing was changed. To keep them in a file: "
      + "muster datastore export FILE. To replace them, repeat the command with --force",
    .dangerous)

  private func load(_ confirm: () async throws -> Void) async throws -> Revision {
    let copy = Random.number()
    var part = LoadRequest(copy: copy)
    part.isFirst = true
    part.replacesKeys = replacesKeys
    var size = 0
    var loaded = 0
    for lease in file.index.leases {
      part.leases.append(lease)
      // A lease takes about 20 bytes.
      guard part.leases.count >= Self.partSize / 32 else { continue }
      _ = try await target.load(part)
      part = LoadRequest(copy: copy)
    }
    for entry in file.index.entries {
      let isNewRevision = part.records.last?.id.revision != entry.revision
      if isNewRevision, size + entry.size > Self.partSize, !part.records.isEmpty {
        _ = try await target.load(part)
        loaded += part.records.count
        progress(loaded)
        part = LoadRequest(copy: copy)
        size = 0
      }
      part.records.append(try file.record(entry))
      size += entry.size + 8
      guard size <= Self.maxPartSize else { throw tooLarge(part) }
    }
    _ = try await target.load(part)
    try await confirm()
    var end = LoadRequest(copy: copy)
    end.revision = file.index.revision
    return try await target.load(end)
  }

  private func tooLarge(_ part: LoadRequest) -> Failure {
    let key = part.records.last.map { String(decoding: $0.key, as: UTF8.self) } ?? ""
    return Failure(
      "the value of \(quoted(key)) is larger than muster's datastore takes (1.5 MiB). Delete it in "
        + "the old datastore, or make it smaller, and run the same command again")
  }

  /// Reads back what was loaded.
  private func compare(at revision: Revision) async throws {
    var content = ContentSummary()
    try await target.forEachPage(at: revision) { records in
      for record in records {
        content.add(ExportFormat.encode(record), hasLease: record.fields.lease != 0)
      }
    }
    content.finish()
    guard content == file.index.content else {
      throw Failure(
        "\(target.name) differs from the copy: it has \(content.records) keys instead of "
          + "\(file.index.content.records), or other values. Run the same command again "
          + "with --force", .damaged)
    }
  }
}
