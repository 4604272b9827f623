// Checks requests before they are logged.

import Datastore

enum RequestCheck {
  static func check(_ request: PutRequest) throws(GRPCStatus) {
    if request.key.isEmpty { throw .emptyKey }
    if request.keepsValue, !request.value.isEmpty { throw .valueProvided }
    if request.keepsLease, request.lease != 0 { throw .leaseProvided }
  }

  static func check(_ request: DeleteRequest) throws(GRPCStatus) {
    if request.keys.start.isEmpty { throw .emptyKey }
  }

  static func check(_ transaction: Transaction) throws(GRPCStatus) {
    if try TransactionOutline(transaction).hasConflict { throw .duplicateKey }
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
