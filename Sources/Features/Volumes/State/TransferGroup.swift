/// Transfers that take effect together or not at all.
package struct TransferGroup: Hashable, Sendable {
  /// What a transfer of release 0.4.0 is read with. Its events name no group.
  package static let missing = TransferGroup(id: 0, size: 0)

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
  /// Stands for the steps of `TransferGroup.missing`, which no log has. Such a transfer counts as
  /// given up at its last moment, so the leader ends it and the volume stays on its node.
  static let ofMissingGroup = TransferStep(
    group: TransferGroup.missing.id, from: .installing, to: .failed,
    problem: "an upgrade of muster has interrupted it, and a restore may have replaced the folder. "
      + "Repeat the command")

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

  /// Whether it offers the data of an automatic restore to the pods or, with a problem, withdraws
  /// that offer. The group stays at `installing`, so its volumes still belong to their old node.
  package var concernsOffer: Bool { from == .installing && to == .installing }
}
