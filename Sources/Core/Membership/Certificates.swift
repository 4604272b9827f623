// Kubernetes certificates that the cluster signs for MicroK8s workers. Such a worker joins with a
// token but does not run muster, so it has no key.
//
// The log records a placeholder derived from the node's id where other nodes have the SHA-256 of
// their key. No key has this digest, so nobody can authenticate to muster as this node. In all
// other respects it is an ordinary member. For the API server it gets two certificates with fixed
// subjects, each signed once, within an hour after the join.

package import Basics

extension NodeRecord {
  /// The version that is recorded for a MicroK8s worker.
  package static let microK8sVersion = "microk8s"

  /// Returns the digest that is recorded for a node without a key.
  package static func placeholderKey(_ id: NodeID) -> Digest {
    // "muster: keyless " in ASCII.
    Digest(words: [0x6d75_7374_6572_3a20, 0x6b65_796c_6573_7320, 0, id.rawValue])
  }

  /// Whether the node has no key. Such a node never contacts muster.
  package var hasNoNodeKey: Bool { key == Self.placeholderKey(id) }

  /// The program that the node runs, with its version.
  package var program: String { hasNoNodeKey ? version : "muster-" + reported.release }
}

/// The component that a node's Kubernetes certificate is for.
package enum CertificateUse: String, Sendable, CaseIterable {
  case kubelet
  case proxy

  /// Returns the certificate's subject, in the format of `openssl -subj`.
  package func subject(of node: String) -> String {
    ([("CN", commonName(of: node))] + organizations.map { ("O", $0) })
      .map { "/\($0)=\($1)" }.joined()
  }

  /// Returns the common name, which Kubernetes takes for the user.
  package func commonName(of node: String) -> String {
    switch self {
    case .kubelet: "system:node:\(node)"
    case .proxy: "system:kube-proxy"
    }
  }

  /// The organizations, which Kubernetes takes for the user's groups.
  package var organizations: [String] { self == .kubelet ? ["system:nodes"] : [] }

  /// Returns the use with this subject; nil if it is not one of the node's subjects.
  package init?(subject: String, of node: String) {
    guard let use = Self.allCases.first(where: { $0.subject(of: node) == subject }) else {
      return nil
    }
    self = use
  }
}

/// A Kubernetes certificate was signed for a node. The event is recorded before the node gets it.
package struct CertificateIssued: Hashable, Sendable {
  package var node: NodeID
  /// `/CN=system:node:w1/O=system:nodes`.
  package var subject: String
  /// SHA-256 of the certificate's DER.
  package var certificate: Digest
  /// 1 to 20 bytes.
  package var serial: [UInt8]
  package var expires: Timestamp
  package init(
    node: NodeID, subject: String, certificate: Digest, serial: [UInt8], expires: Timestamp
  ) {
    self.node = node
    self.subject = subject
    self.certificate = certificate
    self.serial = serial
    self.expires = expires
  }
}

extension Member {
  /// A Kubernetes certificate that was signed for the member.
  package struct Certificate: Hashable, Sendable {
    package var subject: String
    package var expires: Timestamp
    /// Index of the event that issued it.
    package var index: UInt64
    package init(subject: String, expires: Timestamp, index: UInt64) {
      self.subject = subject
      self.expires = expires
      self.index = index
    }
  }

  /// Returns the certificate for this use; nil if none was signed.
  package func certificate(_ use: CertificateUse) -> Certificate? {
    certificates.first { $0.subject == use.subject(of: name) }
  }

  /// How many certificates a member keeps, the newest ones. There are fewer subjects.
  static let certificateLimit = 4
}

extension Cluster {
  /// How long after its join a node may get certificates.
  private static var certificatePeriod: Duration { .seconds(3600) }

  /// Records a certificate. Only nodes without a key get one, and only one for each subject, since
  /// they cannot prove who they are.
  func issue(_ issued: CertificateIssued, _ context: DecisionContext) throws(Refusal) -> Decision {
    guard let member = node(issued.node), member.isActive else {
      throw .nodeUnknown(issued.node.description, gone: departed(issued.node))
    }
    func refuse(_ why: String) -> Refusal { .certificateRefused(member.name, why: why) }
    guard member.record.hasNoNodeKey else { throw refuse("it is not a MicroK8s worker") }
    guard CertificateUse(subject: issued.subject, of: member.name) != nil else {
      throw refuse("\(quoted(issued.subject)) is not a subject of that node")
    }
    if let known = member.certificates.first(where: { $0.subject == issued.subject }) {
      throw refuse("one for \(issued.subject) was signed at index \(known.index)")
    }
    if let token = member.token.flatMap({ token($0) }), let revocation = token.revocation {
      throw .tokenRevoked(token.id, revocation)
    }
    guard context.at <= member.joined + Self.certificatePeriod else {
      throw refuse("it joined more than an hour ago")
    }
    if let why = contradiction(issued) { throw refuse(why) }
    return context.accepted(.certificateIssued(issued))
  }

  func contradiction(_ issued: CertificateIssued) -> String? {
    guard let member = members[issued.node], member.isActive else {
      return "node \(issued.node) is not an active member"
    }
    if !(1...20).contains(issued.serial.count) { return "its serial number is not 1 to 20 bytes" }
    return issued.subject.isEmpty ? "it has no subject" : nil
  }

  mutating func apply(_ issued: CertificateIssued, _ recorded: RecordedEvent) {
    members.update(issued.node) { member in
      member.certificates.removeAll { $0.subject == issued.subject }
      member.certificates = member.certificates.suffix(Member.certificateLimit - 1)
      member.certificates.append(
        .init(subject: issued.subject, expires: issued.expires, index: recorded.index))
    }
  }
}
