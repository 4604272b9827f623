import Datastore
import Foundation
import Testing

func key(_ text: String) -> Key { Array(text.utf8) }

extension KeyRange {
  static func key(_ text: String) -> KeyRange { KeyRange(Array(text.utf8)) }
  static func prefix(_ text: String) -> KeyRange { .prefix(Array(text.utf8)) }
  static let all = KeyRange([0], end: [0])
}

// MARK: Requests

extension Datastore.Operation {
  static func put(_ key: String, _ value: String = "", lease: LeaseID = 0) -> Self {
    var request = PutRequest(key: Array(key.utf8))
    request.value = value.utf8.map { $0 }[...]
    request.lease = lease
    return .put(request)
  }

  static func delete(_ key: String) -> Self { .delete(DeleteRequest(keys: .key(key))) }
  static func read(_ key: String) -> Self { .range(RangeRequest(keys: .key(key))) }

  static func transaction(
    if conditions: [Comparison] = [], _ success: [Self], else failure: [Self] = []
  ) -> Self {
    var transaction = Transaction()
    transaction.conditions = conditions
    transaction.success = success
    transaction.failure = failure
    return .transaction(transaction)
  }

  /// The write of a Kubernetes API server: it succeeds if the key was last changed by `revision`,
  /// or never if 0, and otherwise reads the key.
  static func ifUnchanged(since revision: Int64, _ change: Self, key: String) -> Self {
    .transaction(if: [.modified(key, revision)], [change], else: [.read(key)])
  }
  static func create(_ key: String, _ value: String = "", lease: LeaseID = 0) -> Self {
    .ifUnchanged(since: 0, .put(key, value, lease: lease), key: key)
  }
  static func update(_ key: String, since revision: Int64, _ value: String) -> Self {
    .ifUnchanged(since: revision, .put(key, value), key: key)
  }
  static func delete(_ key: String, since revision: Int64) -> Self {
    .ifUnchanged(since: revision, .delete(key), key: key)
  }
}

extension Comparison {
  static func modified(_ key: String, _ revision: Int64) -> Comparison {
    Comparison(keys: .key(key), .equal, .modified(revision))
  }
}

// MARK: Results

extension Record {
  /// The record as text: `key=value created/modified/version`, then `lease ID` if it has one. A
  /// deletion is `key deleted revision`.
  var text: String {
    let name = String(decoding: key, as: UTF8.self)
    if isDeletion { return "\(name) deleted \(id.revision)" }
    let value = String(decoding: value, as: UTF8.self)
    let lease = fields.lease == 0 ? "" : " lease \(fields.lease)"
    return "\(name)=\(value) \(fields.created)/\(id.revision)/\(fields.version)\(lease)"
  }
}

/// What a transaction answers: whether its conditions held, and the records that it read.
struct Outcome: Equatable {
  var succeeded: Bool
  var records: [String] = []
}

extension Store {
  @discardableResult
  mutating func apply(_ operation: Datastore.Operation) throws -> StoreResult {
    try apply(.operation(operation))
  }

  /// Carries out a transaction that is not refused.
  @discardableResult
  mutating func run(_ operation: Datastore.Operation) throws -> Outcome {
    guard case .operation(.transaction(let succeeded, let results)) = try apply(operation) else {
      Issue.record("the store did not carry out \(operation)")
      return Outcome(succeeded: false)
    }
    let records = results.flatMap { result -> [Record] in
      if case .range(let records, _) = result { records } else { [] }
    }
    return Outcome(succeeded: succeeded, records: records.map(\.text))
  }

  /// Returns the records of a range as texts.
  func read(
    _ keys: KeyRange, at revision: Revision = 0, _ change: (inout RangeRequest) -> Void = { _ in }
  ) throws -> [String] {
    var request = RangeRequest(keys: keys)
    request.revision = revision
    change(&request)
    return try list(request).records
  }

  func list(_ request: RangeRequest) throws -> (records: [String], summary: RangeSummary) {
    var records: [String] = []
    let summary = try range(request) { fields, key, value in
      records.append(Record(fields: fields, key: key.array, value: value.array[...]).text)
    }
    return (records, summary)
  }

  /// Returns the changes from a revision on, each with the value before it, as a watch gets them.
  func changes(from revision: Revision) throws -> [String] {
    var changes: [String] = []
    try forEachRecord(from: RecordID(revision)) { fields, key, value in
      let record = Record(fields: fields, key: key.array, value: value.array[...])
      let previous = try previous(of: fields)
      changes.append(record.text + (previous.map { " after \($0.text)" } ?? ""))
      return true
    }
    return changes
  }
}
