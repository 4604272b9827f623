// Alerts that running nodes report and that are not in the log: members that run twice, and other
// clusters that continue the same history.

import NodeKit
import Projections

extension DoctorCheck {
  static let alerts = [
    DoctorCheck("ID-05", "one agent for each member") { facts in
      facts.alertVerdict([Alert.duplicateAgents]) { .fail($0, fix: $1) }
    },
    DoctorCheck("ID-06", "other clusters with this history") { facts in
      facts.alertVerdict([Alert.successor, Alert.predecessor, Alert.rival]) { .warn($0, fix: $1) }
    },
    DoctorCheck("K8S-17", "the agent's work in the background") { facts in
      guard facts.agentStatus != nil || facts.components != nil else {
        return .skip("the agent reports no status")
      }
      // The alerts that are left out have checks of their own.
      let found = facts.ownAlerts.filter {
        $0.probe == nil
          && !$0.isOne(of: .components, .podNetwork, .localImages, .policyRules, .policyUpdates)
      }
      guard !found.isEmpty else { return .pass("nothing keeps failing") }
      return .fail(found.map(\.text).joined(separator: "\n  "), next: facts.muster("status"))
    },
  ]
}

extension DoctorFacts {
  /// The conditions of this node that fail `health`.
  var ownAlerts: [Alert] {
    let all = (components?.answer.conditions ?? []) + alerts
    return all.distinct.filter {
      $0.kind == Alert.kubernetes && $0.subject != nil && $0.subject == node.value?.name
    }
  }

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
