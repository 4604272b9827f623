// A machine that has been away may have been fenced meanwhile, and its pods may run elsewhere. So
// it asks the cluster before it first starts its kubelet.

import Membership

extension Supervisor {
  package enum Comeback: Equatable, Sendable {
    case unasked, allowed
    case refused(String)
  }

  /// Whether the kubelet has to wait for the cluster's word.
  package var awaitsComeback: Bool {
    comeback != .allowed && records.settings?[.kubelet]?[SettingKey.failover] == "on"
      && states[.kubelet]?.process == nil
  }

  /// Whether this agent has no question left for the cluster.
  package var isBack: Bool { comeback == .allowed }

  package func note(_ answer: Comeback) {
    comeback = answer
    wake()
  }

  var comebackProblem: String? {
    guard awaitsComeback, case .refused(let why) = comeback else { return nil }
    return "the kubelet waits: \(why)"
  }
}
