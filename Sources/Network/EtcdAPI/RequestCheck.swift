// Checks requests before they are logged.

import Datastore

enum RequestCheck {
  private static let maxOperations = 128

  static func check(_ request: PutRequest) throws(GRPCStatus) {
    if request.key.isEmpty { throw .emptyKey }
    if request.keepsValue, !request.value.isEmpty { throw .valueProvided }
    if request.keepsLease, request.lease != 0 { throw .leaseProvided }
  }

  static func check(_ request: DeleteRequest) throws(GRPCStatus) {
    if request.keys.start.isEmpty { throw .emptyKey }
  }

  static func check(_ transaction: Transaction) throws(GRPCStatus) {
    try checkForm(transaction, limit: maxOperations)
    _ = try changedKeys(transaction.success)
    _ = try changedKeys(transaction.failure)
  }

  /// - Parameter limit: The operations that the transactions around this one leave to it.
  private static func checkForm(_ transaction: Transaction, limit: Int) throws(GRPCStatus) {
    let count = max(
      transaction.conditions.count, transaction.success.count, transaction.failure.count)
    if count > limit { throw .tooManyOperations }
    if transaction.conditions.contains(where: { $0.keys.start.isEmpty }) { throw .emptyKey }
    for operations in [transaction.success, transaction.failure] {
      for operation in operations {
        switch operation {
        case .range(let request): if request.keys.start.isEmpty { throw .emptyKey }
        case .put(let request): try check(request)
        case .delete(let request): try check(request)
        case .transaction(let inner): try checkForm(inner, limit: limit - count)
        }
      }
    }
  }

  /// Returns the keys and ranges that operations change. No key may be put twice, or put and
  /// deleted. As in etcd, two deletions are exempt: that of a range without an end, and that in an
  /// inner transaction, for the puts of the same or an earlier inner transaction.
  private static func changedKeys(
    _ operations: [Operation]
  ) throws(GRPCStatus) -> (puts: Set<Key>, deletions: [KeyRange]) {
    var puts: Set<Key> = []
    var deletions: [KeyRange] = []
    func put(_ key: Key) throws(GRPCStatus) {
      guard puts.insert(key).inserted, !deletions.contains(where: { $0.contains(key) }) else {
        throw .duplicateKey
      }
    }
    for case .delete(let request) in operations where request.keys.end != nil {
      deletions.append(request.keys)
    }
    for case .transaction(let inner) in operations {
      // Only one of the branches is carried out, so both may change the same keys.
      let (success, failure) = (try changedKeys(inner.success), try changedKeys(inner.failure))
      for key in success.puts.union(failure.puts) { try put(key) }
      deletions += success.deletions + failure.deletions
    }
    for case .put(let request) in operations { try put(request.key) }
    return (puts, deletions)
  }
}

extension Transaction {
  /// Whether a full store refuses it. API servers note each compaction in a key before they do it.
  var needsSpace: Bool {
    (success + failure).contains { operation in
      switch operation {
      case .put(let put): !put.key.elementsEqual("compact_rev_key".utf8) || put.value.count > 64
      case .range, .delete: false
      case .transaction(let inner): inner.needsSpace
      }
    }
  }

  /// Whether no branch changes anything.
  var isReadOnly: Bool {
    (success + failure).allSatisfy { operation in
      switch operation {
      case .range: true
      case .put, .delete: false
      case .transaction(let inner): inner.isReadOnly
      }
    }
  }
}
