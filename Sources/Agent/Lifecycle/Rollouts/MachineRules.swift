import Basics
import Membership
import NodeKit

/// Decides which machines reboot or get another muster, and in which order.
enum MachineRules {
  // MARK: A reboot

  /// Returns the members that an operator has named, or all. The command ends with its own machine,
  /// so that one comes last.
  static func rebooting(_ names: [String]?, in cluster: Cluster, typedOn own: NodeID?) throws
    -> [Member]
  {
    var members: [Member] = names == nil ? cluster.agents : []
    for name in names ?? [] {
      let member = try cluster.resolve(name)
      guard cluster.agents.contains(where: { $0.id == member.id }) else {
        throw RolloutMessages.conflict(
          "\(member.name) has left, or MicroK8s runs it. Reboot it on the machine itself")
      }
      if !members.contains(where: { $0.id == member.id }) { members.append(member) }
    }
    return members.filter { $0.id != own } + members.filter { $0.id == own }
  }

  /// Returns the members that have asked for a reboot. One without an answer needs `--force`.
  static func requiringReboot(_ answers: [(Member, Result<Bool, APIError>)], isForced: Bool) throws
    -> (members: [Member], notes: [String])
  {
    var members: [Member] = []
    var notes: [String] = []
    for (member, answer) in answers {
      switch answer {
      case .success(let isRequired): if isRequired { members.append(member) }
      case .failure(let error):
        guard error.exitCode.mayPass else {
          throw RolloutMessages.refused(by: member, error, .objection)
        }
        guard isForced else { throw RolloutMessages.refused(by: member, error, .needsForce) }
        notes.append(RolloutMessages.leftOut(member, error, of: RolloutPlan(.reboot)))
      }
    }
    return (members, notes)
  }

  // MARK: An upgrade of muster

  /// Returns the machines that lack a release, the servers first.
  static func installing(_ version: String, in cluster: Cluster) throws -> [RolloutPlan.Machine] {
    for member in cluster.agents {
      if let why = obstacle(to: version, from: member.record.reported.release) {
        throw RolloutMessages.conflict(
          "\(member.name) runs muster \(escapedForDisplay(member.record.reported.release)), \(why)")
      }
    }
    let members = cluster.agents(before: version)
    guard !members.isEmpty else {
      throw RolloutMessages.conflict("all nodes have got muster \(version) meanwhile")
    }
    let ordered = members.filter(\.isControlPlane) + members.filter { !$0.isControlPlane }
    return ordered.map(RolloutPlan.Machine.init)
  }

  private static func obstacle(to version: String, from current: String) -> String? {
    if NodeVersion(current).precedes(MusterRelease.firstInstaller) {
      return "which cannot upgrade itself. Install the package on that machine, as the manual's "
        + "page Upgrades.md says"
    }
    if NodeVersion(version).precedes(current) { return "and there is no downgrade to \(version)" }
    guard version != current, !MusterRelease.isNext(version, after: current) else { return nil }
    return "and \(version) would skip a release. Upgrade to the next one first, from its files if "
      + "the repository lacks it"
  }

  /// What is left of an upgrade of muster after its last node.
  enum Sequel: Equatable {
    case complete
    case underWay
    /// With the words for what the cluster lacks.
    case due(String)
  }

  /// Throws if the rest of an upgrade does not come by itself.
  static func sequel(of version: String, in cluster: Cluster) throws -> Sequel {
    let setup = cluster.setup
    if setup.openRollout != nil || setup.continuesWithSecrets { return .underWay }
    let behind = cluster.agents(before: version).map(\.name)
    guard behind.isEmpty else {
      throw APIError(
        "muster \(version) is not on \(shortList(behind)) yet. Once all nodes are up, run muster "
          + "upgrade again")
    }
    guard setup.lacksSequel(of: version) else { return .complete }
    let defaults = setup.missingDefaults.map(\.key)
    let what = defaults.isEmpty ? "the pinned binaries" : "the new defaults"
    if let reason = setup.abortReason(ofChangeTo: defaults + [SettingKey.pins]) {
      throw APIError(
        "all nodes run muster \(version), but the cluster lacks \(what): \(reason). See: muster "
          + "health")
    }
    return .due(what)
  }
}
