// The expected effect of a command, shown before it runs.

package import Basics
package import Membership
import Platform
package import Replay

/// The answer to `GET /v1/what-if?format=json`.
package struct Preview: Codable, Sendable {
  /// Text for people: lines that end with a newline.
  package var text: String
  /// The node or setting that remains unchanged if the command is not run.
  package var subject: String
  /// Whether the cluster would lose high availability, its quorum, its last API server or data.
  package var costsAvailability: Bool
  /// True if it is not known whether the node has data of volumes, or what becomes of its pods.
  package var isUncertain: Bool?
  /// Nil from earlier versions.
  package var losses: Losses? = Losses()
  /// Why the node itself would refuse the command without `--force`; nil if it would not.
  package var localRefusal: String?
  /// The exit code of `muster what-if`.
  package var exitCode: ExitStatus

  /// Creates a preview from text alone.
  package init(text: String, subject: String) {
    self.text = text
    self.subject = subject
    costsAvailability = false
    exitCode = .success
  }

  package init(_ finding: WhatIf, subject: String) {
    self.init(text: finding.text, subject: subject)
    costsAvailability = finding.costsAvailability
    exitCode = finding.exitCode
  }
}

/// The answer to `POST /v1/forecast`.
package struct Forecast: Codable, Sendable {
  /// Nil if the request would be accepted.
  package var refusal: APIError?

  package init(_ result: Result<Decision, Refusal>) {
    if case .failure(let refusal) = result { self.refusal = APIError(describing: refusal) }
  }
}
