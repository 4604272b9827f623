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
    let counts = [
      transaction.conditions.count, transaction.success.count, transaction.failure.count,
    ]
    if counts.contains(where: { $0 > maxOperations }) { throw .tooManyOperations }
    if transaction.conditions.contains(where: { $0.keys.start.isEmpty }) { throw .emptyKey }
    for operations in [transaction.success, transaction.failure] {
      for operation in operations {
        switch operation {
        case .range(let request): if request.keys.start.isEmpty { throw .emptyKey }
        case .put(let request): try check(request)
        case .delete(let request): try check(request)
        case .transaction(let inner): try check(inner)
        }
      }
      _ = try changedKeys(operations)
    }
  }

  /// Returns the keys and ranges that operations change. No key may be put twice, or put and
  /// deleted, as the order would matter.
  private static func changedKeys(
    _ operations: [Operation]
  ) throws(GRPCStatus) -> (puts: Set<Key>, deletions: [KeyRange]) {
    var puts: Set<Key> = []
    var deletions: [KeyRange] = []
    for operation in operations {
      switch operation {
      case .range: break
      case .put(let request):
        guard puts.insert(request.key).inserted else { throw .duplicateKey }
      case .delete(let request): deletions.append(request.keys)
      case .transaction(let inner):
        // Only one of the branches is carried out, so both may change the same keys.
        let (success, failure) = (
          try changedKeys(inner.success), try changedKeys(inner.failure)
        )
        let innerPuts = success.puts.union(failure.puts)
        guard puts.isDisjoint(with: innerPuts) else { throw .duplicateKey }
        puts.formUnion(innerPuts)
        deletions += success.deletions + failure.deletions
      }
    }
    for keys in deletions where puts.contains(where: { keys.contains($0) }) { throw .duplicateKey }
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
