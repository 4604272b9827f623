/// Transfers that take effect together or not at all.
package struct TransferGroup: Hashable, Sendable {
  /// Random.
  package var id: UInt64
  /// The number of its volumes.
  package var size: Int

  package init(id: UInt64, size: Int) {
    self.id = id
    self.size = size
  }
}

/// How far a group of transfers is.
package enum TransferStage: String, Codable, CaseIterable, Sendable {
  /// The pods run, and the bulk of the data is fetched.
  case copying
  /// The pods are deleted, and the rest is fetched.
  case stopping
  /// All data is whole and durable, and takes the place of the volumes.
  case installing
  case arrived, failed
}

/// Takes a group of transfers to another stage. Of two steps from one stage, only one counts.
package struct TransferStep: Hashable, Sendable {
  package var group: UInt64
  package var from: TransferStage
  package var to: TransferStage
  /// Why it has failed.
  package var problem: String

  package init(group: UInt64, from: TransferStage, to: TransferStage, problem: String = "") {
    self.group = group
    self.from = from
    self.to = to
    self.problem = problem
  }
}
