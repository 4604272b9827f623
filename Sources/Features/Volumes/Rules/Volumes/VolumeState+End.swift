package import Membership
import Projections

extension VolumeState {
  /// Returns whether no pod may use a volume, because of its transfer.
  package func stopsPods(of volume: String) -> Bool {
    guard let transfer = transfers[volume] else { return false }
    return ![.copying, .failed].contains(stage(of: transfer.value.group.id))
  }

  /// Returns the node on which pods may start with the data of an automatic restore that is still
  /// under way; nil if there is none.
  package func offeringNode(of volume: String) -> NodeID? {
    guard let transfer = transfers[volume]?.value, transfer.outage != nil else { return nil }
    let group = transfer.group.id
    return offer(of: group)?.problem == "" || stage(of: group) == .arrived ? transfer.to : nil
  }

  /// Returns whether a restore may have replaced some directories of a group, and not yet all.
  package func isHalfway(_ group: UInt64) -> Bool {
    stage(of: group) == .installing
      && transfers.values.contains { $0.value.group.id == group && $0.value.mayReplaceData }
  }

  /// Returns the step that gives a group up; nil if its fate is decided.
  package func failure(of group: UInt64, because problem: String) -> TransferStep? {
    guard let stage = stage(of: group), ![.arrived, .failed].contains(stage) else { return nil }
    if var withdrawal = offer(of: group) {
      guard withdrawal.problem.isEmpty else { return nil }
      withdrawal.problem = VolumeEvent.recordable(problem)
      return withdrawal
    }
    let warning =
      isHalfway(group) ? ". Some directories may be replaced: restore the PVCs again" : ""
    return TransferStep(
      group: group, from: stage, to: .failed, problem: VolumeEvent.recordable(problem) + warning)
  }

  /// Returns the event that ends a transfer.
  /// - Parameter problem: why the volume stays where it was; nil if it has arrived.
  package func end(
    of transfer: KubernetesSetup.Indexed<VolumeTransfer>, in cluster: Cluster, problem: String?
  ) -> VolumeEvent {
    let volume = transfer.value.volume
    let target = cluster.name(of: transfer.value.to)
    let node = problem == nil ? target : transfer.value.from
    let earlier = placements[volume]?.value.formerNodes ?? []
    // A directory that the target had before a failed transfer is not that transfer's to retire.
    let isUntouched =
      transfer.value.origin == .alreadyThere
      || lastStep(of: transfer.value.group.id)?.from != .installing
    let former = Set(earlier + [transfer.value.from] + (isUntouched ? [] : [target])).subtracting([
      node
    ])
    var text = problem ?? ""
    if let original = transfer.value.original { text = VolumeTransfer.naming(original, in: text) }
    if problem != nil, transfer.value.outage != nil { text = VolumePlacement.mark(target) + text }
    var placement = VolumePlacement(
      volume: volume, node: node, after: transfer.index, formerNodes: former.sorted(),
      problem: VolumeEvent.recordable(text))
    placement.isReplaced =
      problem == nil && (transfer.value.isRestore || transfer.value.origin == .alreadyThere)
    return .placed(placement)
  }
}

extension VolumePlacement {
  /// Returns how the problem of an automatic restore begins. From that, each leader knows which
  /// node has had the last try.
  static func mark(_ node: String) -> String { "the restore on \(node) is given up: " }
}

extension VolumeTransfer {
  /// Whether it may replace the directory that is in use. A move does not, and neither does a
  /// restore that muster began by itself, which goes to another node.
  var mayReplaceData: Bool { isRestore && outage == nil }
}
