import Membership
import NodeKit
import Replication

/// Decides how a node gets out of its cluster. Whether the cluster can spare its vote is up to the
/// leader, in `Cluster.decide`.
enum LeaveRules {
  /// What the node is when the command arrives.
  enum NodeState {
    case starting
    /// The only member of its cluster.
    case alone
    case member
    case departed(NodeFile.DepartureRecord)
  }

  enum Method: Equatable {
    /// Gives up a cluster that has no other member.
    case reset
    /// Asks the leader.
    case ask
    /// Goes without the consent of the others.
    case walkAway
    /// The cluster has already decided, so only this node has to change.
    case finish(wasLostInRecovery: Bool)
  }

  /// - Parameter isAccepted: whether an earlier command has learned of the departure.
  static func way(for leave: LocalLeave, of name: String, in situation: NodeState, isAccepted: Bool)
    throws -> Method
  {
    let isReset = leave.reset == true
    switch situation {
    case .departed(let departure): return .finish(wasLostInRecovery: departure.isByRecovery)
    case .alone where isReset: return .reset
    case .starting where isAccepted: return .finish(wasLostInRecovery: false)
    case .starting: throw APIError.agentIsStarting
    case .member where isReset: throw LeaveMessages.notAlone(name)
    case .alone where isAccepted, .member where isAccepted: return .finish(wasLostInRecovery: false)
    case .alone where leave.local: throw Refusal.alone(name)
    case .member where leave.local: return .walkAway
    case .alone, .member: return .ask
    }
  }

  /// Refuses a change after which the control plane would have only arbiters.
  /// - Parameter action: the rest of the message "cannot ...".
  static func requireOtherAPIServer(than id: NodeID, in cluster: Cluster, to action: String) throws
  {
    guard cluster.controlPlane.count > 1, cluster.apiServers.map(\.id) == [id],
      cluster.controlPlane.allSatisfy({ $0.id == id || $0.record.isArbiter })
    else { return }
    throw LeaveMessages.onlyAPIServer(cluster.name(of: id), to: action)
  }

  /// What the answer to a request to leave means.
  enum Verdict {
    /// The index is nil if the node had been removed before.
    case departed(index: UInt64?)
    case refused(APIError)
    /// The cluster may still accept the request.
    case open(APIError)
  }

  static func verdict(on outcome: RequestOutcome, of name: String, isStopping: Bool) -> Verdict {
    switch outcome {
    case .committed(_, let last): .departed(index: last)
    case .refused(ErrorCode.nodeUnknown.rawValue, _, _): .departed(index: nil)
    case .refused(let code, let exitCode, let message):
      .refused(APIError(message, code: ErrorCode(rawValue: code), exitCode))
    case .unknown where isStopping: .open(LeaveMessages.agentStops)
    case .unknown(let reason): .open(LeaveMessages.outcomeUnknown(reason, of: name))
    case .notLeader: .open(LeaveMessages.noLeader(for: name))
    }
  }

  /// Returns the keys of the settings that an operator has changed, and that a new cluster lacks.
  /// - Parameter options: the first settings among the agent's options, which a new cluster gets.
  static func settingsLostInReset(_ setup: KubernetesSetup, options: [String: String]) -> [String] {
    setup.settings.filter { key, setting in
      guard let row = SettingTable.definition(of: key), row.setBy == nil else { return false }
      // The first settings also say what muster found that the machine can run.
      let isFound = SettingTable.jobsOfOthers + [SettingKey.cniPlugins, "kube-proxy.proxy-mode"]
      if setting.index == setup.since, isFound.contains(key) { return false }
      return setting.value != options[key] ?? SettingTable.defaults[key] ?? row.defaultValue
    }.keys.sorted()
  }
}
