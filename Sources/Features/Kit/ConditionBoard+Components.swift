import Basics
package import NodeKit
import Platform
package import Projections

extension ConditionBoard {
  /// What the probes have found. Only those of this node's own pods keep it pending.
  package var probes: ComponentsAnswer.Probes {
    let isDecided = [ConditionID.startProbe, .networkProbe].map(conditions).allSatisfy { posted in
      !posted.isEmpty
        && posted.allSatisfy { $0.state == .holds || $0.failure(at: clock.now)?.probe != nil }
    }
    return ComponentsAnswer.Probes(
      isPending: !isDecided, failures: ownAlerts.filter { $0.probe != nil })
  }

  /// Adds this node's failures, except those of its probes, to the state of its components.
  package func addFailures(to answer: inout ComponentsAnswer, on node: String) {
    let alerts = ownAlerts.filter {
      $0.subject == node && $0.probe == nil && !$0.isOne(of: .components)
    }
    let troubles = alerts.filter { $0.isOne(of: .podNetwork, .localImages) }
    let others = alerts.filter { !troubles.contains($0) }
    answer.troubles =
      troubles.map { String($0.text.trimmingPrefix("on \(node), ")) } + (answer.troubles ?? [])
    answer.conditions = others.isEmpty ? nil : others
  }
}

extension Alert {
  /// Returns an alert that `muster kubernetes status` lists among its `troubles`.
  package static func trouble(_ id: ConditionID, on node: String, _ text: String) -> Alert {
    Alert(id, of: node, text: "on \(node), \(text)", fix: "on \(node): muster kubernetes status")
  }
}
