// JSON types of `muster recover` and `muster kubernetes rotate-ca`.

import Basics
package import Membership
package import Platform
package import Projections

/// `GET /v1/node/recovery`: what a recovery on this node would do.
package struct RecoveryAnswer: Codable, Sendable {
  package var schemaVersion: Int = 1
  package var nodes: [RecoveryPlan.Row] = []
  package var losses: [String] = []
  /// Why it is refused in any case.
  package var obstacle: String?
  /// Why it is refused without `--accept-loss`.
  package var avoidableLoss: String?
  /// All of this for people.
  package var text = ""
  /// What to do, which may be another command; nil from earlier versions.
  package var guide: RecoveryGuide?

  /// Creates the answer for a node that has no plan.
  package init(obstacle: String, guide: RecoveryGuide) {
    self.obstacle = obstacle
    self.guide = guide
  }

  package init(_ plan: RecoveryPlan) {
    nodes = plan.rows
    losses = plan.losses
    text = plan.text
    obstacle = plan.obstacle
    avoidableLoss = plan.avoidableLoss
  }

  /// Throws the refusal, if there is one.
  package func requireAllowed(acceptsLoss: Bool) throws(Failure) {
    guard let why = obstacle ?? (acceptsLoss ? nil : avoidableLoss) else { return }
    throw Failure("cannot recover, and nothing was changed: \(why)", .dangerous)
  }
}

/// `POST /v1/node/recovery`.
package struct LocalRecovery: Codable, Sendable {
  /// The nodes as the operator saw them. The recovery is refused if they differ now.
  package var nodes: [RecoveryPlan.Row]
  package var acceptsLoss: Bool
  package var reason: String

  package init(nodes: [RecoveryPlan.Row], acceptsLoss: Bool, reason: String) {
    self.nodes = nodes
    self.acceptsLoss = acceptsLoss
    self.reason = reason
  }
}

/// `POST /v1/node/rejoin`.
package struct LocalRejoin: Codable, Sendable {
  /// Whether a node that still runs a control plane may give it up.
  package var force: Bool
  package var timeoutSeconds: Double

  package init(force: Bool, timeoutSeconds: Double) {
    self.force = force
    self.timeoutSeconds = timeoutSeconds
  }
}

/// `POST /v1/node/rotate-ca`.
package struct LocalRotation: Codable, Sendable {
  /// Whether to retire the previous CA, instead of introducing a new one.
  package var finish: Bool
  /// Whether to do that although some workers cannot follow.
  package var force: Bool
  package var reason: String

  package init(finish: Bool, force: Bool, reason: String) {
    self.finish = finish
    self.force = force
    self.reason = reason
  }
}

/// `GET /v1/kubernetes/authority`: the files of the Kubernetes CA, as PEM.
package struct CAAnswer: Codable, Sendable {
  package var certificate: String
  /// Only for control-plane nodes.
  package var key: String?

  package init(certificate: String, key: String?) {
    self.certificate = certificate
    self.key = key
  }
}

/// What a worker has to know of the newest `kubernetes-ca.rotated`.
package struct RotationNotice: Codable, Equatable, Sendable {
  /// The SHA-256 of the certificate to trust, in hex.
  package var certificate: String
  /// The SHA-256 of the certificate to give up; nil while both are trusted.
  package var retired: String?

  package init(_ rotation: CARotation) {
    certificate = rotation.certificate.description
    retired = rotation.stage == .finished ? rotation.previous.description : nil
  }
}

// What `muster recover` and `muster repair` ask an agent that has no leader.
extension LocalClient {
  /// Returns why the running nodes cannot elect a leader and what to do; nil if nothing prevents
  /// it.
  /// - Throws: the errors of `call`.
  package func stalledElection() async throws -> (reason: String, remedy: String)? {
    let answer = try await status(timeout: .seconds(10))
    return answer.standstill.map { ($0, answer.next ?? "") }
  }

  /// Lets the running nodes continue with the newest log among them.
  /// - Returns: a sentence that names the new leader.
  /// - Throws: `APIError` if no loss needs to be accepted, or if the nodes elect no leader.
  package func acceptLoss() async throws -> String {
    try await call(API.acceptLoss)
  }

  /// Returns whether the agent's status names a leader; nil if it gives no status.
  package func hasLeader() async -> Bool? {
    (try? await status(timeout: .seconds(10))).map { $0.leader != nil }
  }
}
