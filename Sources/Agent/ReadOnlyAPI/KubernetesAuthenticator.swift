// The Kubernetes API can be read with a client certificate of the Kubernetes CA, and by every
// member of the cluster with its node key. Workers have no other credentials and lose access with
// their membership. That includes MicroK8s workers, whose certificates name their node.

import Basics
import Membership
import NIOCore
import NIOSSL
import NodeKit
import Synchronization
import Transport

/// A caller that has been authenticated.
enum KubernetesCaller: Sendable {
  /// A member of the cluster. The digest is that of its key or, for a MicroK8s worker, the one that
  /// the log has instead.
  case member(Basics.Digest)
  /// The owner of a certificate that names no node.
  case administrator

  /// Returns whether the caller still has access. A watch checks this while it runs, because it can
  /// outlive the membership.
  func mayRead(_ node: ControlPlane) -> Bool {
    switch self {
    case .member(let key): node.appliedState.directory.member(key) != nil
    case .administrator: true
    }
  }
}

/// Authenticates callers of the Kubernetes API.
final class KubernetesAuthenticator: Sendable {
  private let ca: KubernetesCA
  private struct VerifiedCertificate {
    /// The end of the cached result. To verify a certificate costs more than to answer a request.
    var until: NIODeadline
    /// The node that the certificate names, if any.
    var holder: UInt64?
  }
  /// The verified certificates, by their DER bytes.
  private let verified = Mutex<[[UInt8]: VerifiedCertificate]>([:])
  private static let cacheLimit = 256

  init(_ ca: KubernetesCA) { self.ca = ca }

  /// Returns the caller that sent a request; nil if it has no access.
  func caller(_ context: AgentRequestContext, node: ControlPlane) async -> KubernetesCaller? {
    guard let key = await context.clientKey() else { return nil }
    if node.appliedState.directory.member(key) != nil { return .member(key) }
    guard let der = await certificate(context.channel) else { return nil }
    let now = NIODeadline.now()
    let cached = verified.withLock { $0[der] }
    if let cached, now < cached.until { return Self.caller(holder: cached.holder, node) }
    guard await ca.hasSigned(clientCertificate: der) else { return nil }
    let entry = VerifiedCertificate(
      until: now + .minutes(1), holder: KubernetesCA.nodeID(ofCertificate: der))
    verified.withLock { verified in
      if verified.count >= Self.cacheLimit { verified = [:] }
      verified[der] = entry
    }
    return Self.caller(holder: entry.holder, node)
  }

  private static func caller(holder: UInt64?, _ node: ControlPlane) -> KubernetesCaller? {
    guard let holder else { return .administrator }
    let caller = KubernetesCaller.member(NodeRecord.placeholderKey(NodeID(holder)))
    return caller.mayRead(node) ? caller : nil
  }

  /// Returns the client's certificate; nil if it has none or the connection is gone.
  private func certificate(_ channel: any Channel) async -> [UInt8]? {
    try? await channel.eventLoop.submit {
      try channel.pipeline.syncOperations.nioSSL_peerCertificate()?.toDERBytes()
    }.get()
  }
}
