import NIOSSL
package import NodeKit
import Platform
import Synchronization
import Transport

/// The certificate with which a node calls API servers. It is kept until its files change.
package final class APICredentials: Sendable {
  /// Who calls.
  package enum User: Sendable {
    /// Only a control-plane node can be that, since it has the key of the CA.
    case administrator
    /// The node whose certificate and key are in this file. It may read Nodes.
    case node(file: String)
  }

  /// One certificate, with the CAs to trust.
  struct Identity: Sendable {
    let id = Random.number()
    let tls: TLSConfiguration
    /// The contents of the files that it was made from.
    fileprivate let sources: [String]
  }

  private let user: User
  private let directory: DataDirectory
  private let identity = Mutex<Identity?>(nil)

  package init(of user: User, in directory: DataDirectory) {
    self.user = user
    self.directory = directory
  }

  func current() throws -> Identity {
    guard let ca = try KubernetesFiles(directory).caPEM() else {
      throw Failure("\(directory.kubernetes)/ca.crt is missing")
    }
    let own = try nodePEM()
    let sources = [ca.certificate, own ?? ca.key ?? ""]
    return try identity.withLock { identity in
      if let identity, identity.sources == sources { return identity }
      var tls = TLSConfiguration.makeClientConfiguration()
      let roots = try NIOSSLCertificate.fromPEMBytes(Array(ca.certificate.utf8))
      tls.trustRoots = .certificates(roots)
      let pem = try own ?? issueAdministratorPEM()
      try ClientCredentials(pem: Array(pem.utf8)).apply(to: &tls)
      let new = Identity(tls: tls, sources: sources)
      identity = new
      return new
    }
  }

  /// Forgets a certificate that a server has rejected. It may have expired, or be from a time when
  /// the clock was wrong.
  func discard(_ id: UInt64) {
    identity.withLock { if $0?.id == id { $0 = nil } }
  }

  private func nodePEM() throws -> String? {
    guard case .node(let file) = user else { return nil }
    guard let bytes = try directory.read(file) else {
      throw Failure("this node has no certificate for Kubernetes yet")
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  private func issueAdministratorPEM() throws -> String {
    let issued = try KubernetesCA.load(from: directory.kubernetes)
      .issueClient(commonName: "muster", organizations: ["system:masters"])
    return "\(issued.certificatePEM)\n\(issued.privateKeyPEM)"
  }
}
