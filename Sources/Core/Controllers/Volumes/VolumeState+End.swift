package import Membership

extension VolumeState {
  /// Returns the event that ends a transfer.
  /// - Parameter problem: why the volume stays where it was; nil if it has arrived.
  package func end(
    of transfer: KubernetesSetup.Dated<VolumeTransfer>, in cluster: Cluster, problem: String?
  ) -> VolumeEvent {
    let volume = transfer.value.volume
    let target = cluster.name(of: transfer.value.to)
    let node = problem == nil ? target : transfer.value.from
    let earlier = placements[volume]?.value.formerNodes ?? []
    let former = Set(earlier + [transfer.value.from, target]).subtracting([node])
    return .placed(
      VolumePlacement(
        volume: volume, node: node, after: transfer.index, formerNodes: former.sorted(),
        problem: VolumeEvent.recordable(problem ?? "")))
  }
}
