// Answers `muster health` on a control-plane node, from its own view and the answers of the other
// control-plane nodes.

import AgentAPI
import History
import Hummingbird
import Membership
import NodeOptions
import Platform
package import Projections

extension Routes {
  /// Returns the health of the cluster. A worker asks a control-plane node for it.
  func health(_ query: Query) async throws -> Response {
    if case .worker(let worker) = daemon.mode {
      let text = try await worker.ask("/v1/health")
      guard worker.isPinned else { return AgentResponse.text(text) }
      var answer = try JSON.decode(HealthAnswer.self, Array(text.utf8))
      answer.note("\(daemon.settings.name)'s own list is pinned", at: "workers")
      return try AgentResponse.json(answer)
    }
    let node = try daemon.controlPlane("tell its health")
    async let condition = daemon.settledDatastoreCondition(node)
    let answers = try await replicas(awaitsOneIndex: false)
    let datastore = await condition
    let view = await ClusterView.current(on: node, timeout: .milliseconds(1000))
    var facts = HealthFacts(view, answers)
    facts.datastore = datastore
    return try AgentResponse.json(HealthAnswer(Health(facts)))
  }
}

extension HealthFacts {
  init(_ view: ClusterView, _ answers: ReplicasAnswer) {
    var newest: [NodeID: ReplicaAnswer.WorkerPoll] = [:]
    for (worker, poll) in answers.replicas.flatMap({ Array($0.answer?.polls ?? [:]) }) {
      guard let id = NodeID(worker), poll.age < newest[id]?.age ?? .max else { continue }
      newest[id] = poll
    }
    self.init(
      cluster: view.state, observedHealth: view.observedHealth,
      isConfirmed: view.basis == .confirmed,
      replicas: answers.replicas.map { ReplicaFacts($0) }, comparedAt: answers.index,
      divergent: answers.comparison.outliers, endpointIndexes: newest.mapValues(\.index),
      alerts: answers.replicas.flatMap { $0.answer?.alerts ?? [] }.distinct)
  }
}

extension HealthFacts.ReplicaFacts {
  init(_ answer: ReplicasAnswer.ReplicaReport) {
    self.init(name: answer.name, applied: answer.answer?.applied, problem: answer.problem)
    clockAhead = answer.clockAhead
    clockError = answer.clockError ?? 0
    logUsage = answer.answer?.fill
    diskFree = answer.answer?.diskFree
  }
}

/// `GET /v1/health`, and what `muster health -o json` prints.
package struct HealthAnswer: Codable, Sendable {
  package struct Assertion: Codable, Sendable {
    package var id: String
    package var waitingFor: String
    package var holds: Bool
    package var detail: String
  }
  package var schemaVersion = 1
  package var healthy: Bool
  package var assertions: [Assertion]

  package init(_ health: Health) {
    healthy = health.isGood
    assertions = health.assertions.map {
      Assertion(id: $0.id, waitingFor: $0.what, holds: $0.holds, detail: $0.detail)
    }
  }

  /// Adds a note to an assertion without changing its result.
  mutating func note(_ text: String, at id: String) {
    for index in assertions.indices where assertions[index].id == id {
      assertions[index].detail += "; \(text)"
    }
  }

  /// Returns the answer for a machine where no agent answers.
  package static func noAgent(_ reason: String) -> HealthAnswer {
    HealthAnswer(Health(noAgent: reason))
  }

  /// The same answer as a `Health` value.
  package var health: Health {
    Health(
      assertions.map {
        Health.Assertion(id: $0.id, what: $0.waitingFor, holds: $0.holds, detail: $0.detail)
      })
  }
}
