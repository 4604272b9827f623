import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Keeps the other control-plane nodes in a file beside the log. Without it, a node whose log is
/// damaged before they joined would take itself for the only one.
struct PeerFileKeeper: Keeper {
  let condition: ConditionID = "peer-file"
  let duty = "note the other servers"
  let spacing = Duration.seconds(1)
  let ownID: NodeID
  let log: any ClusterLog
  let directory: DataDirectory
  var isCurrent = false
  var recorded: [MemberAddress]?

  var signals: [VersionSignal] { [log.applied] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    // A log that is being fetched again has only the members of the past.
    if !isCurrent { isCurrent = await log.confirm(within: .seconds(5)) }
    guard isCurrent else {
      pass.again(after: spacing)
      return pass.skip()
    }
    let members = log.memberDirectory
    let peers = members.controlPlane.filter { $0.id != ownID }.compactMap(MemberAddress.init)
    if peers != recorded, members.contains(ownID) {
      try await LocalMachine.change(directory.introductions) { [self] _ in try record(peers) }
    }
    recorded = peers
  }

  private func record(_ peers: [MemberAddress]) throws {
    var stored = try StoredIntroductions.load(directory)
    guard stored.members != peers else { return }
    stored.members = peers
    try stored.save(directory)
  }
}
