import Membership
import Projections

/// A group of transfers at its present stage.
struct TransferGroupProgress {
  let stage: TransferStage
  /// Why it has failed; nil if it has not.
  let problem: String?
  /// The offer of its data to the pods, or the withdrawal of that; nil if it has neither now.
  let offer: TransferStep?
  private let group: UInt64
  private let transfers: [VolumeTransfer]
  /// The index at which the stage began.
  let index: UInt64

  init?(
    _ group: TransferGroup, _ members: [KubernetesSetup.Indexed<VolumeTransfer>],
    in cluster: Cluster
  ) {
    guard let stage = cluster.setup.volumes.stage(of: group.id), let first = members.first else {
      return nil
    }
    self.stage = stage
    self.group = group.id
    transfers = members.map(\.value)
    index = cluster.setup.volumes.steps[group.id]?.index ?? first.index
    offer = cluster.setup.volumes.offer(of: group.id)
    problem = stage == .failed ? cluster.setup.volumes.lastStep(of: group.id)?.problem : nil
  }

  /// Returns why it cannot go on; nil if it can, or has to wait.
  func obstacle(in cluster: Cluster) -> String? {
    if let overtaken = transfers.first(where: { cluster.setup.isOvertaken($0, in: cluster) }) {
      return "\(overtaken.from) has come back with the later writes"
    }
    var nodes = transfers.map(\.to)
    for case .node(let source) in transfers.map(\.origin) where stage != .installing {
      nodes.append(source)
    }
    for id in nodes {
      guard let member = cluster.node(id), member.isActive, member.runs(.kubelet) else {
        return "\(cluster.name(of: id)) has left the cluster, or runs no pods"
      }
      let waits = stage == .installing && transfers.contains(where: \.mayReplaceData)
      if cluster.setup.isDown(member), !waits { return "\(member.name) is down" }
    }
    return nil
  }

  func fail(_ problem: String, _ pass: inout ControllerPass) {
    guard let step = pass.cluster.setup.volumes.failure(of: group, because: problem) else { return }
    record(step, &pass)
  }

  /// Has all receiving nodes do their parts, and then begins the next stage.
  func runStage(_ pass: inout ControllerPass) {
    var isDone = true
    for (node, own) in Dictionary(grouping: transfers, by: \.to).sorted(by: { $0.key < $1.key }) {
      let job = VolumeJob.transfer(
        volumes: own.map(\.volume), group: group, stage: stage, step: index)
      let reply = pass.ask(
        "bring the data of \(own[0].claim) to \(pass.cluster.name(of: node)) (\(stage.rawValue))",
        VolumeErrand.volumeJob(job, on: node))
      var problem = reply?.failure?.description
      if case .jobEnded(let result) = reply?.result {
        if result.problem == nil { continue }
        problem = result.problem
      }
      isDone = false
      if let problem, stage != .installing { return fail(problem, &pass) }
    }
    // A leader of release 0.7.0 would give an offer up even after a pod has started on it.
    let offers =
      transfers.contains { $0.outage != nil }
      && !pass.cluster.controlPlane.contains { $0.record.reported.precedes("0.8.0") }
    let next: TransferStage =
      stage == .copying ? .stopping : stage == .stopping || offers ? .installing : .arrived
    if isDone { step(to: next, &pass) }
  }

  /// Records the next stage. A failure has the problem of the withdrawal before it.
  func step(to next: TransferStage, _ pass: inout ControllerPass) {
    let problem = next == .failed ? offer?.problem ?? "" : ""
    record(TransferStep(group: group, from: stage, to: next, problem: problem), &pass)
  }

  private func record(_ step: TransferStep, _ pass: inout ControllerPass) {
    let news =
      step.concernsOffer
      ? (step.problem.isEmpty ? "the offer" : "the withdrawal") : "the stage \(step.to.rawValue)"
    pass.change("record \(news) for \(transfers[0].claim)", .record(.volume(.advanced(step))))
  }
}
