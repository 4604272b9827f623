// A datastore as its clients see it: muster's, etcd's, or that of k3s.

import Basics
package import Datastore
import DatastoreServer
import Membership
import Platform
import Transport

/// A connection to a datastore that is copied, or that takes a copy.
package struct RemoteDatastore: Sendable {
  private let client: GRPCClient
  /// What messages call it.
  package let name: String
  /// Whether it is kine, which k3s and MicroK8s put before an SQL database. It serves only what an
  /// API server asks for.
  private var isKine = false

  /// The keys that are read, in order. kine lists only prefixes that end with a slash: those of
  /// k3s's own certificates, and of Kubernetes.
  private var ranges: [KeyRange] {
    isKine
      ? ["/bootstrap/", "/registry/"].map { .prefix(Array($0.utf8)) } : [KeyRange([0], end: [0])]
  }

  /// Connects to a server and makes sure that it answers.
  /// - Parameter name: What messages call it; nil for the address.
  /// - Throws: `Failure` with exit code 5 if it does not answer.
  package static func connect(
    to address: ServerAddress, named name: String? = nil
  ) async throws -> RemoteDatastore {
    let server = try address.server()
    let name = name ?? address.url
    var datastore: RemoteDatastore
    do {
      datastore = RemoteDatastore(client: try await .connect(to: server), name: name)
    } catch {
      throw explain(TransportError(error, subject: name))
    }
    do {
      let answer = try await datastore.call("Maintenance/Status", [])
      datastore.isKine = try Header(answer[...]).cluster == 0
    } catch let status as GRPCStatus where status.code == 12 {
      datastore.isKine = true
    } catch {
      await datastore.close()
      throw datastore.failure(error)
    }
    return datastore
  }

  package func close() async { await client.close() }

  private func call(_ method: String, _ request: [UInt8]) async throws -> [UInt8] {
    try await client.call("/etcdserverpb.\(method)", request)
  }

  /// Explains an error of a call.
  func failure(_ error: any Error) -> any Error {
    switch error {
    case let failure as Failure: failure
    case let status as GRPCStatus where status == .loading:
      Failure(
        "\(name) refuses clients until all objects are loaded. See: muster datastore status",
        .timedOut)
    case let status as GRPCStatus:
      Failure(
        "\(name) answers: \(status.message)", [4, 14].contains(status.code) ? .timedOut : .failed)
    case let malformed as MalformedMessage:
      Failure("\(name) gave an answer that cannot be read: \(malformed)")
    default: Self.explain(TransportError(error, subject: name))
    }
  }

  private static func explain(_ error: TransportError) -> Failure {
    switch error.kind {
    case .unexpectedKey:
      Failure(
        "\(error.subject) has a certificate that no known authority signed for this address; name "
          + "the authority's file with --cacert", .identity)
    case .certificateRefused:
      Failure(
        "\(error.subject) serves only clients with a certificate that it accepts: --cert and --key",
        .unreachable)
    default: Failure("\(error)", .unreachable)
    }
  }

  // MARK: Reading

  private struct Header {
    var cluster: UInt64 = 0
    var revision: Revision = 0

    /// Reads the header of an answer.
    init(_ answer: ArraySlice<UInt8>) throws(MalformedMessage) {
      var reader = ProtobufReader(answer)
      guard let field = try reader.next(), field.number == 1 else { return }
      var header = ProtobufReader(try field.value.bytes)
      while let field = try header.next() {
        switch field.number {
        case 1: cluster = try field.value.number
        case 3: revision = try field.value.number
        default: break
        }
      }
    }
  }

  /// The most records of one answer.
  private static let pageSize = 500

  /// Returns how many records to ask for after an answer, so that the next has about 16 MiB.
  static func limit(after records: Int, of bytes: Int) -> Int {
    max(1, min(pageSize, 4 * records, records * (16 << 20) / max(1, bytes)))
  }

  /// Passes all records to `body`, in the order of their keys and many at a time.
  /// - Parameter revision: The revision to read; 0 for the newest.
  /// - Returns: The revision that was read.
  @discardableResult
  package func forEachPage(
    at revision: Revision = 0, _ body: ([Record]) async throws -> Void
  ) async throws -> Revision {
    var revision = revision
    for keys in ranges { revision = try await forEachPage(of: keys, at: revision, body) }
    return revision
  }

  private func forEachPage(
    of keys: KeyRange, at revision: Revision, _ body: ([Record]) async throws -> Void
  ) async throws -> Revision {
    // The records may be large.
    var revision = revision
    var limit = 16
    var next = keys.start
    while true {
      let answer: [UInt8]
      do {
        answer = try await page(from: next, to: keys.end ?? [0], limit: limit, at: revision)
      } catch let status as GRPCStatus where status == .answerTooLarge && limit > 1 {
        limit = max(1, limit / 8)
        continue
      } catch let status as GRPCStatus where status == .compacted {
        throw Failure(
          "\(name) compacted revision \(revision) while it was read. Run the same command again",
          .timedOut)
      } catch {
        throw failure(error)
      }
      var records: [Record] = []
      var hasMore = false
      do throws(MalformedMessage) {
        if revision == 0 { revision = try Header(answer[...]).revision }
        var reader = ProtobufReader(answer[...])
        while let field = try reader.next() {
          switch field.number {
          case 2: records.append(try Record(message: try field.value.bytes))
          case 3: hasMore = try field.value.bool
          default: break
          }
        }
      } catch {
        throw failure(error)
      }
      try await body(records)
      guard hasMore, let last = records.last else { return revision }
      next = last.key + [0]
      limit = Self.limit(after: records.count, of: answer.count)
    }
  }

  private func page(from key: Key, to end: Key, limit: Int, at revision: Revision) async throws
    -> [UInt8]
  {
    var request = ProtobufWriter()
    request.add(1, key.span)
    request.add(2, end.span)
    request.add(3, UInt64(limit))
    request.add(4, revision)
    return try await call("KV/Range", request.bytes)
  }

  /// Returns the newest revision, which a leader has confirmed.
  /// - Throws: `Failure` with exit code 7 if there is no leader.
  package func revision() async throws -> Revision {
    var request = ProtobufWriter()
    request.add(1, Array("compact_rev_key".utf8).span)
    do {
      return try Header(try await call("KV/Range", request.bytes)[...]).revision
    } catch {
      throw failure(error)
    }
  }

  /// Returns for how many seconds a lease was granted; nil if it is over.
  func seconds(of lease: LeaseID) async throws -> Int64? {
    // kine has no leases: the id is the time that the key had when it was written.
    if isKine { return max(2, lease) }
    var request = ProtobufWriter()
    request.add(1, lease)
    do {
      var left: Int64 = 0
      var granted: Int64 = 0
      let answer = try await call("Lease/LeaseTimeToLive", request.bytes)
      var reader = ProtobufReader(answer[...])
      while let field = try reader.next() {
        switch field.number {
        case 3: left = try field.value.signed
        case 4: granted = try field.value.signed
        default: break
        }
      }
      return left > 0 ? granted : nil
    } catch {
      throw failure(error)
    }
  }

  // MARK: Writing

  /// Sends a part of a copy, again while no leader is there to take it. Throws the errors of calls.
  /// - Returns: The revision after it.
  func load(_ part: LoadRequest) async throws -> Revision {
    let request = part.encoded()
    var attempts = 0
    while true {
      do {
        return try Header(try await client.call("/muster.Datastore/Load", request)[...]).revision
      } catch let status as GRPCStatus where [4, 14].contains(status.code) && attempts < 10 {
        attempts += 1
        try await Task.sleep(for: .seconds(1))
      } catch let status as GRPCStatus
        where status == .wrongPart && attempts > 0 && part.revision > 0
      {
        // The last part arrived the first time.
        return try await revision()
      }
    }
  }
}
