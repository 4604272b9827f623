import Basics
import Membership
import NIOCore
import Rules
import SwiftASN1
import Transport
import X509

/// A port at a member's address, where its agent or its kubelet should answer.
struct MemberPort: Hashable, Sendable {
  enum Owner: Hashable, Sendable {
    case agent(key: Digest)
    case kubelet
  }

  let node: NodeID
  let owner: Owner

  /// Returns whether the answer to a handshake proves that something else has the port.
  ///
  /// Silence proves nothing, since the kernel accepts connections for a program that hangs.
  func hasStranger(at address: HostPort, _ group: any EventLoopGroup) async -> Bool {
    do {
      return isForeign(
        try await PinnedProbe.fetchCertificate(
          address, expectedFingerprint: nil,
          timeout: .nanoseconds(OutageJudge.probeLimit.wholeNanoseconds), group: group))
    } catch {
      return (error as? TransportError)?.kind == .notTLS
    }
  }

  /// Returns whether a certificate cannot be the member's. Its dates and its issuer do not count.
  func isForeign(_ certificate: [UInt8]) -> Bool {
    // Nothing follows from a certificate that cannot be read.
    guard let subject = try? X509.Certificate(derEncoded: certificate).subject.description,
      let shownKey = try? NodeIdentity.keyDigest(ofCertificate: certificate)
    else { return false }
    switch owner {
    case .agent(let key):
      return shownKey != key.bytes
    case .kubelet:
      // An operator may give a kubelet any certificate. Only muster's own ones name a node's id.
      let prefix = "CN=" + KubernetesNames.nodePrefix
      return subject.hasPrefix(prefix) && subject != prefix + node.description
    }
  }
}
