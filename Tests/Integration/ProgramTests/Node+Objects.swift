// Reads and writes a node's datastore, each time over a new connection.

import Datastore
import DatastoreServer
import Foundation

/// A key of the datastore, with the fields that etcdctl prints.
struct StoredObject: Decodable, Equatable {
  var key: Data
  var value: Data
  var createRevision: UInt64
  var modRevision: UInt64
  var version: UInt64
  var lease: Int64?
}

extension Node {
  func putObject(_ key: String, _ value: String) async throws {
    try await withDatastore { try await $0.put(key, value) }
  }

  func compactObjects() async throws {
    try await withDatastore { datastore in
      var request = ProtobufWriter()
      request.add(1, try await datastore.contents().1)
      _ = try await datastore.client.call("/etcdserverpb.KV/Compact", request.bytes)
    }
  }

  /// Returns all objects in the order of their keys, and the revision.
  func objects() async throws -> (objects: [StoredObject], revision: UInt64) {
    let (records, revision) = try await withDatastore { try await $0.contents() }
    let objects = records.map {
      StoredObject(
        key: Data($0.key), value: Data($0.value), createRevision: $0.fields.created,
        modRevision: $0.id.revision, version: $0.fields.version,
        lease: $0.fields.lease == 0 ? nil : $0.fields.lease)
    }
    return (objects, revision)
  }

  private func withDatastore<Value>(
    _ body: (Program.DatastoreTests.Client) async throws -> Value
  ) async throws -> Value {
    let datastore = try await Program.DatastoreTests.Client(self)
    do {
      let value = try await body(datastore)
      await datastore.client.close()
      return value
    } catch {
      await datastore.client.close()
      throw error
    }
  }
}
