package import Projections

/// `GET /v1/health`, and what `muster health -o json` prints.
package struct HealthAnswer: Codable, Sendable {
  package struct Assertion: Codable, Sendable {
    package var id: String
    package var waitingFor: String
    package var holds: Bool
    package var detail: String
    package var alerts: [Alert]?
  }
  package var schemaVersion = 1
  package var healthy: Bool
  package var assertions: [Assertion]

  package init(_ health: Health) {
    healthy = health.isGood
    assertions = health.assertions.map {
      Assertion(
        id: $0.id, waitingFor: $0.what, holds: $0.holds, detail: $0.detail, alerts: $0.alerts)
    }
  }

  /// Adds a note to an assertion without changing its result.
  package mutating func note(_ text: String, at id: String) {
    for index in assertions.indices where assertions[index].id == id {
      assertions[index].detail += "; \(text)"
    }
  }

  /// Returns the answer for a machine where no agent answers.
  package static func noAgent(_ reason: String) -> HealthAnswer {
    HealthAnswer(Health(noAgent: reason))
  }

  /// This answer as a `Health` value.
  package var health: Health {
    Health(
      assertions.map {
        Health.Assertion(
          id: $0.id, what: $0.waitingFor, holds: $0.holds, detail: $0.detail, alerts: $0.alerts)
      })
  }
}
