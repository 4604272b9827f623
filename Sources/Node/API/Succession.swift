// How the machines of a lost cluster learn which cluster succeeds it.
//
// The first node of the new cluster knows the old members from the log and notifies each one that
// answers with its old key. Control-plane nodes accept the notice if it contains hashes of their
// log. Workers have no log; they accept it if a control-plane node that they know has signed it.
// That is the node whose disk the history came from.

package import Basics
package import EventLog
package import Membership
package import Platform
package import Replay
package import Transport

/// `identity/succession.json`, on the first node of a cluster that succeeds another one.
package struct Succession: Codable, Sendable {
  /// A member of the old cluster.
  package struct FormerMember: Codable, Sendable, Equatable {
    package var name: String
    package var isControlPlane: Bool
    /// The address of its cluster API.
    package var address: String
    package var key: String
  }
  package var proof: SuccessionProof
  package var machines: [FormerMember]

  /// Creates the list of old members and the proof for them.
  /// - Parameters:
  ///   - members: the last members of the old cluster.
  ///   - identity: a node of the old cluster. It signs the proof if it was a control-plane node.
  package init(
    _ members: [Member], _ history: EventHistory, goingOnAs cluster: ClusterID, key: Digest,
    signedBy identity: NodeIdentity?
  ) throws {
    machines = members.map(FormerMember.init)
    var indexes: [UInt64] = [history.head]
    var step: UInt64 = 1
    while step < history.head {
      indexes.append(history.head - step)
      step *= 2
    }
    proof = SuccessionProof(
      source: history.source.cluster.description, index: history.head,
      cluster: cluster.description, key: key.description,
      hashes: try indexes.compactMap { index in
        try history.source.chainHash(at: index).map { .init(index: index, hash: $0.description) }
      })
    guard let identity, let signer = Digest(bytes: identity.keyDigest),
      members.contains(where: { $0.isControlPlane && $0.record.key == signer })
    else { return }
    try proof.sign(with: identity)
  }

  package static func path(in identity: String) -> String { identity + "/succession.json" }

  /// Returns the file's content; nil if this cluster succeeds no other one.
  package static func load(_ directory: DataDirectory) throws(Failure) -> Succession? {
    guard let bytes = try directory.read(path(in: directory.identity)) else { return nil }
    return try JSON.decode(Succession.self, bytes)
  }
}

extension Succession.FormerMember {
  package init(_ member: Member) {
    self.init(
      name: member.name, isControlPlane: member.isControlPlane,
      address: member.record.endpoints.cluster.description, key: member.record.key.description)
  }
}

/// Proves to the members of a lost cluster that another cluster succeeds it.
package struct SuccessionProof: Codable, Sendable, Equatable {
  struct IndexedHash: Codable, Sendable, Equatable {
    var index: UInt64
    var hash: String
  }
  /// The lost cluster, and the last index of its history.
  package var source: String
  package var index: UInt64
  /// The new cluster, and the key of its first node.
  package var cluster: String
  package var key: String
  /// Chain hashes at `index` and at exponentially growing distances before it, for shorter logs.
  var hashes: [IndexedHash]
  /// The public key of an old control-plane node (DER) and its signature, in hex; nil if its
  /// private key was not available.
  var signer: String?
  var signature: String?

  /// The signed bytes.
  var statement: [UInt8] {
    Array("muster succession 1\0\(source) \(index) \(cluster) \(key)".utf8)
  }

  /// Returns whether a log shares the history that the proof describes.
  /// - Parameter hash: returns the log's chain hash at an index; nil after its end.
  package func isProven(by hash: (UInt64) throws -> ChainHash?) rethrows -> Bool {
    for known in hashes {
      guard let own = try hash(known.index) else { continue }
      return own.description == known.hash
    }
    return false
  }

  /// Returns whether the owner of one of these keys signed the proof.
  package func isSigned(byOneOf keys: Set<Digest>) -> Bool {
    guard let signer = signer.flatMap({ bytes(hex: $0) }),
      let signature = signature.flatMap({ bytes(hex: $0) }),
      let key = Digest(bytes: NodeIdentity.keyDigest(ofPublicKey: signer)), keys.contains(key)
    else { return false }
    return NodeIdentity.verify(signature: signature, over: statement, publicKeyDER: signer)
  }

  mutating func sign(with identity: NodeIdentity) throws {
    signer = hex(identity.publicKeyDER)
    signature = hex(try identity.sign(statement))
  }
}

/// `POST /v1/succession`: the first node of the new cluster notifies a machine of the old one.
package struct SuccessionNotice: Codable, Sendable {
  package var proof: SuccessionProof
  /// The name of the sender.
  package var name: String
  package var address: String
  /// The connection string for a worker, sent once it has asked for one.
  package var connection: String?

  package init(proof: SuccessionProof, name: String, address: String) {
    self.proof = proof
    self.name = name
    self.address = address
  }
}

/// The answer to `SuccessionNotice`.
package struct SuccessionAnswer: Codable, Sendable {
  /// True if a worker wants to join the new cluster and needs a connection string.
  package var wantsInvitation: Bool

  package init(wantsInvitation: Bool) {
    self.wantsInvitation = wantsInvitation
  }
}
