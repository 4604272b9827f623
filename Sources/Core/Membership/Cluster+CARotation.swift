// Replaces the Kubernetes CA in three steps, each an event. The log has only digests: nodes fetch
// certificates and keys from one another, and arrange their files as the newest event says.

package import Basics

/// A step in the replacement of the Kubernetes CA.
package struct CARotation: Hashable, Sendable {
  package enum Stage: UInt8, Sendable, CaseIterable {
    /// Both CAs are trusted, and the previous one signs.
    case trusted = 1
    /// Both are trusted, and the new one signs.
    case signing = 2
    /// Only the new one is trusted.
    case finished = 3

    /// The word in JSON and in facts.
    package var name: String {
      switch self {
      case .trusted: "trusted"
      case .signing: "signing"
      case .finished: "finished"
      }
    }
  }

  package var stage: Stage
  /// The SHA-256 of the DER of the new and the previous CA's certificate.
  package var certificate: Digest
  package var previous: Digest
  /// When the new certificate expires.
  package var expires: Timestamp

  package init(stage: Stage, certificate: Digest, previous: Digest, expires: Timestamp) {
    self.stage = stage
    self.certificate = certificate
    self.previous = previous
    self.expires = expires
  }

  /// Returns the same rotation at another stage.
  package func at(_ stage: Stage) -> CARotation {
    CARotation(stage: stage, certificate: certificate, previous: previous, expires: expires)
  }
}

extension Cluster {
  func rotate(_ step: CARotation, _ context: DecisionContext) throws(Refusal) -> Decision {
    if step == rotation { return already(lastIndex) }
    if let why = contradiction(step) { throw .requestInvalid(why) }
    return context.accepted(.kubernetesCARotated(step))
  }

  /// Returns the reason why this step cannot be the next one; nil if it can.
  func contradiction(_ step: CARotation) -> String? {
    if step.certificate == step.previous { return "the new CA is the previous one" }
    switch step.stage {
    // Nothing depends on a CA that is only trusted, so another one may take its place.
    case .trusted: return rotation?.stage == .signing ? "the last rotation is not finished" : nil
    case .signing: return rotation == step.at(.trusted) ? nil : "that CA is not trusted"
    case .finished: return rotation == step.at(.signing) ? nil : "that CA does not sign"
    }
  }
}
