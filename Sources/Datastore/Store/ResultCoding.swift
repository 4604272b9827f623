// Writes results in the format of etcd's API.

/// What each answer begins with.
package struct ResponseHeader: Hashable, Sendable {
  package var cluster: UInt64
  package var member: UInt64
  package var revision: Revision
  package var term: UInt64

  package init(cluster: UInt64, member: UInt64, revision: Revision, term: UInt64) {
    self.cluster = cluster
    self.member = member
    self.revision = revision
    self.term = term
  }
}

extension ProtobufWriter {
  package mutating func add(_ header: ResponseHeader) {
    addMessage(1) { writer in
      writer.add(1, header.cluster)
      writer.add(2, header.member)
      writer.add(3, header.revision)
      writer.add(4, header.term)
    }
  }

  /// Adds the fields of the response to an operation.
  package mutating func add(_ result: OperationResult, _ header: ResponseHeader) {
    add(header)
    switch result {
    case .range(let records, let summary):
      for record in records { addRecord(2, record) }
      add(summary)
    case .put(let previous):
      if let previous { addRecord(2, previous) }
    case .delete(let count, let previous):
      add(2, UInt64(count))
      for record in previous { addRecord(3, record) }
    case .transaction(let succeeded, let results):
      add(2, succeeded)
      for result in results {
        addMessage(3) { writer in
          writer.addMessage(result.number) { $0.add(result, header) }
        }
      }
    }
  }

  package mutating func add(_ summary: RangeSummary) {
    add(3, summary.hasMore)
    add(4, UInt64(summary.count))
  }
}

extension OperationResult {
  /// The field of etcd's `ResponseOp` that has this kind of result.
  fileprivate var number: UInt64 {
    switch self {
    case .range: 1
    case .put: 2
    case .delete: 3
    case .transaction: 4
    }
  }
}
