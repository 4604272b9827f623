package import AgentAPI
package import Membership
import Platform
import Projections

/// What the probes of this node have found, for routes and reports.
package final class ProbeBoard: Sendable {
  package enum Source: CaseIterable, Sendable { case podStart, podNetwork, members }

  private let reports = Shared<[Source: ComponentsAnswer.Probes]>([:])
  private let answered = Shared<@Sendable (NodeID) -> Bool>({ _ in false })

  package init() {}

  /// - Parameter report: nil once that probe has ended.
  package func post(_ report: ComponentsAnswer.Probes?, from source: Source) {
    reports.withLock { $0[source] = report }
  }

  /// All reports in one. Only the probes of this node's own pods keep it pending.
  package var summary: ComponentsAnswer.Probes {
    let reports = reports.value
    return ComponentsAnswer.Probes(
      isPending: [.podStart, .podNetwork].contains { reports[$0]?.isPending ?? true },
      failures: Source.allCases.flatMap { reports[$0]?.failures ?? [] })
  }

  /// Notes the nodes to which this one has a route, while its probes' port is open.
  package func answer(those isAnswered: @escaping @Sendable (NodeID) -> Bool) {
    answered.withLock { $0 = isAnswered }
  }

  /// Returns whether the probes of a node should get through to this one.
  package func answers(_ node: NodeID) -> Bool { answered.value(node) }
}
