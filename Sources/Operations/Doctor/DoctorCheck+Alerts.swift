// Alerts that running nodes report and that are not in the log: members that run twice, and other
// clusters that continue the same history.

import Projections

extension DoctorCheck {
  static let alerts = [
    DoctorCheck("ID-05", "one agent for each member") { facts in
      facts.alertVerdict([Alert.duplicateAgents]) { .fail($0, fix: $1) }
    },
    DoctorCheck("ID-06", "other clusters with this history") { facts in
      facts.alertVerdict([Alert.successor, Alert.predecessor, Alert.rival]) { .warn($0, fix: $1) }
    },
  ]
}

extension DoctorFacts {
  fileprivate func alertVerdict(
    _ kinds: [String], _ verdict: (String, String) -> DoctorCheck.Verdict
  ) -> DoctorCheck.Verdict {
    guard agentStatus != nil || peers.contains(where: { $0.problem == nil }) else {
      return .skip("neither the agent nor another node answers")
    }
    let found = alerts.filter { kinds.contains($0.kind) }
    guard let first = found.first else { return .pass("none seen") }
    return verdict(found.map(\.text).joined(separator: "; "), first.fix)
  }
}
