package import Basics

/// One attempt to get a certificate into a Secret.
package struct CertificateOrder: Hashable, Sendable {
  package let namespace: String
  package let secret: String
  package let names: [String]
  /// The address of the CA's directory.
  package let directory: String
  package let time: Timestamp

  package init(
    namespace: String, secret: String, names: [String], directory: String, time: Timestamp
  ) {
    self.namespace = namespace
    self.secret = secret
    self.names = names
    self.directory = directory
    self.time = time
  }
}

/// How an order ended.
package struct OrderOutcome: Equatable, Sendable {
  /// What it has cost of the CA's limits.
  package enum Cost: String, Sendable { case nothing, failure, certificate }

  package var cost: Cost
  /// Empty if the Secret has the certificate.
  package var problem: String
  /// The names to which the CA has objected.
  package var blamed: [String] = []
  /// The time before which the CA wants no further attempt.
  package var retryAfter: Timestamp = .epoch

  package init(_ cost: Cost, problem: String = "") {
    self.cost = cost
    self.problem = problem
  }
}
