import Basics
import FeatureKit
import Membership
import NodeKit
import Platform
import Rules

/// Carries out `muster volume move --cancel`. A claim takes its whole group with it.
struct TransferCanceller: FeatureOperation {
  let agent: any NodeAccess
  let change: VolumeChange
  let actor: String

  private var problem: String { actor + VolumePlacement.cancelled }

  func run(_ report: ProgressHandler) async throws {
    let (node, cluster) = try await agent.confirmed(to: "change volumes")
    let all = cluster.setup.volumes.transfers.values.sorted { $0.index < $1.index }
    let named = all.filter { change.claims.contains($0.value.claim) }
    let resting = change.claims.filter { claim in !named.contains { $0.value.claim == claim } }
    let note = "\(shortList(resting.map { quoted($0) })) is not being moved"
    guard !named.isEmpty else { throw Failure("\(note). See: muster volume list", .refused) }
    if !resting.isEmpty { report(ProgressLine(progress: "note: \(note)")) }
    let groups = Set(named.map(\.value.group))
    let ended = all.filter { groups.contains($0.value.group) }
    try await tryAll(named) { try await cancel($0.value.group) }
    let state = try await agent.follow(node, while: "the leader ends it", report) { cluster in
      let state = cluster.setup.volumes
      return ended.contains { state.transfers[$0.value.volume] == $0 } ? nil : state
    }
    for transfer in ended.map(\.value) {
      report(
        ProgressLine(
          output:
            "\(transfer.claim) stays on "
            + "\(state.placements[transfer.volume]?.value.node ?? transfer.from)."
        ))
    }
    if groups.contains(where: { cluster.setup.volumes.isHalfway($0.id) }) {
      let claims = ended.map(\.value.claim).joined(separator: " ")
      report(
        ProgressLine(
          progress:
            "warning: some directories may be replaced. Next: muster volume restore \(claims)"))
    }
  }

  private func cancel(_ group: TransferGroup) async throws {
    while true {
      let state = try await agent.confirmed(to: "change volumes").cluster.setup.volumes
      if state.stage(of: group.id) == .arrived || state.isHalfway(group.id) && !change.isForced {
        throw Failure(
          "it is too late: the directories are being put in place. See: muster status", .refused)
      }
      guard let step = state.failure(of: group.id, because: problem) else { return }
      do {
        return try await agent.append(.volume(.advanced(step)), actor: actor, reason: change.reason)
      } catch let error as APIError where error.code == .setupRefused {
        // The leader has taken a step in the same moment.
      }
    }
  }
}
