// A client of the datastore that sends what tests need.

package import Datastore
import DatastoreServer
import NIOCore

package struct DatastoreClient: Sendable {
  private let client: GRPCClient

  /// Connects to a node's socket.
  package init(_ socket: String) async throws {
    client = try await .connect(to: .socket(path: socket))
  }

  package func close() async { await client.close() }

  /// Sends a request with the fields that `write` adds, and returns the answer.
  /// - Parameter method: Like `KV/Put`.
  @discardableResult
  package func call(
    _ method: String, _ write: (inout ProtobufWriter) -> Void = { _ in }
  ) async throws -> ReceivedMessage {
    var request = ProtobufWriter()
    write(&request)
    let answer = try await client.call(
      "/etcdserverpb.\(method)", request.bytes, timeout: .minutes(2))
    return try ReceivedMessage(answer[...])
  }

  /// Writes a value, and returns the revision that it got.
  @discardableResult
  package func put(
    _ key: String, _ value: String = "", lease: LeaseID = 0
  ) async throws -> Revision {
    try await put(key, Array(value.utf8), lease: lease)
  }

  @discardableResult
  package func put(
    _ key: String, _ value: [UInt8], lease: LeaseID = 0
  ) async throws -> Revision {
    try await call("KV/Put") {
      $0.add(1, key)
      $0.add(2, value.span)
      $0.add(3, lease)
    }.revision
  }

  /// Writes several keys in one revision.
  package func putTogether(_ keys: [String]) async throws {
    try await call("KV/Txn") { request in
      for key in keys {
        request.addMessage(2) { operation in operation.addMessage(2) { $0.add(1, key) } }
      }
    }
  }

  package func delete(_ key: String) async throws {
    try await call("KV/DeleteRange") { $0.add(1, key) }
  }

  package func compact(_ revision: Revision) async throws {
    try await call("KV/Compact") { $0.add(1, revision) }
  }

  package func grantLease(_ id: LeaseID, seconds: Int64) async throws {
    try await call("Lease/LeaseGrant") {
      $0.add(1, seconds)
      $0.add(2, id)
    }
  }

  /// Reads all keys. The records are in field 2 of the answer.
  /// - Parameter revision: The revision to read at; 0 for the newest.
  package func list(at revision: Revision = 0) async throws -> ReceivedMessage {
    try await call("KV/Range") {
      $0.add(1, [0].span)
      $0.add(2, [0].span)
      $0.add(4, revision)
    }
  }

  /// Reads a value; nil if there is none.
  /// - Parameter isLocal: Whether an old answer from the node's own state is enough.
  package func get(_ key: String, isLocal: Bool = false) async throws -> String? {
    try await call("KV/Range") {
      $0.add(1, key)
      $0.add(7, isLocal)
    }.messages(2).first?.text(5)
  }
}
