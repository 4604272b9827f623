// The first message between peers. It says how far the sender's log goes and how often the node was
// started, so that peers notice a rolled-back or copied disk before the node votes. It also carries
// introductions, so that a node that was away can accept a leader that joined meanwhile.

package import Basics
package import Membership
import SwiftProtobuf

/// The first message from each side of a link.
package struct Hello: Hashable, Sendable {
  /// The version of the protocol that the sender uses.
  package var protocolVersion: UInt32
  package var cluster: ClusterID
  /// Raised when an operator overrides a lost quorum; 0 at first.
  package var incarnation: UInt64
  package var node: NodeID
  /// The number of the node's current start, which is raised durably each time.
  package var boot: UInt64
  /// A random number, drawn at each start. Two at once for one node mean that its disk was copied.
  package var nonce: UInt64
  package var lastIndex: UInt64
  package var appliedIndex: UInt64
  /// The newest event schema that the sender understands.
  package var format: UInt32
  /// Why a receiver that does not know the sender should trust it. A member that the receiver knows
  /// signs the first introduction; each introduced node signs the next.
  package var introductions: [Introduction]
  /// The address where the sender listens for peers.
  package var datastore: Address?

  package init(
    protocolVersion: UInt32, cluster: ClusterID, incarnation: UInt64, node: NodeID, boot: UInt64,
    nonce: UInt64, lastIndex: UInt64, appliedIndex: UInt64, format: UInt32,
    introductions: [Introduction] = [], datastore: Address? = nil
  ) {
    self.protocolVersion = protocolVersion
    self.cluster = cluster
    self.incarnation = incarnation
    self.node = node
    self.boot = boot
    self.nonce = nonce
    self.lastIndex = lastIndex
    self.appliedIndex = appliedIndex
    self.format = format
    self.introductions = introductions
    self.datastore = datastore
  }
}

/// A member's signed statement that the node with a certain key is a member too. It is as
/// trustworthy as its signer. The caller verifies the signature over `statement`.
package struct Introduction: Hashable, Sendable {
  package var cluster: ClusterID
  package var incarnation: UInt64
  package var node: NodeID
  /// The SHA-256 of the DER of the introduced node's public key.
  package var key: Digest
  /// The index of the entry that made the node a member.
  package var index: UInt64
  /// The DER of the signer's public key; the log identifies members by its SHA-256.
  package var signer: [UInt8]
  package var signature: [UInt8]

  package init(
    cluster: ClusterID, incarnation: UInt64, node: NodeID, key: Digest, index: UInt64,
    signer: [UInt8], signature: [UInt8]
  ) {
    self.cluster = cluster
    self.incarnation = incarnation
    self.node = node
    self.key = key
    self.index = index
    self.signer = signer
    self.signature = signature
  }

  /// The signed bytes, in a fixed layout that outlives any encoding: the words "muster introduction
  /// 1", a zero byte, then cluster, incarnation, node and index as 8 bytes each, most significant
  /// first, then the 32 bytes of the key's digest.
  package var statement: [UInt8] {
    var out = Array("muster introduction 1\0".utf8)
    for value in [cluster.rawValue, incarnation, node.rawValue, index] {
      for shift in stride(from: UInt64(56), through: 0, by: -8) {
        out.append(UInt8(truncatingIfNeeded: value >> shift))
      }
    }
    return out + key.bytes
  }
}

extension Hello {
  /// Returns the same bytes for equal values.
  package func encoded() -> [UInt8] {
    serialized(
      WireHello.with {
        $0.protocol = protocolVersion
        $0.cluster = cluster.rawValue
        $0.incarnation = incarnation
        $0.node = node.rawValue
        $0.boot = boot
        $0.nonce = nonce
        $0.lastIndex = lastIndex
        $0.appliedIndex = appliedIndex
        $0.format = format
        $0.introductions = introductions.map(WireIntroduction.init)
        if let datastore { $0.datastore = WireAddress(datastore) }
      })
  }

  /// Reads the message without judging whether to trust it. Throws `MalformedData`.
  package init(decoding bytes: [UInt8]) throws(MalformedData) {
    let wire = try WireHello(parsing: bytes)
    guard wire.protocol != 0 else { throw .missing("Hello.protocol") }
    guard wire.cluster != 0 else { throw .missing("Hello.cluster") }
    guard wire.introductions.count <= Introduction.chainLimit else {
      throw .invalid("Hello.introductions", why: "are \(wire.introductions.count)")
    }
    self.init(
      protocolVersion: wire.protocol, cluster: ClusterID(wire.cluster),
      incarnation: try bounded(wire.incarnation, "Hello.incarnation"),
      node: try nodeID(wire.node, "Hello.node"), boot: try bounded(wire.boot, "Hello.boot"),
      nonce: wire.nonce, lastIndex: try bounded(wire.lastIndex, "Hello.last_index"),
      appliedIndex: try bounded(wire.appliedIndex, "Hello.applied_index"), format: wire.format,
      introductions: try wire.introductions.map { (wire) throws(MalformedData) in
        try Introduction(wire)
      }, datastore: wire.hasDatastore ? try Address(wire.datastore) : nil)
  }
}

extension Introduction {
  /// Returns the same bytes for equal values.
  package func encoded() -> [UInt8] { serialized(WireIntroduction(self)) }

  /// Reads an introduction without verifying its signature. Throws `MalformedData`.
  package init(decoding bytes: [UInt8]) throws(MalformedData) {
    try self.init(try WireIntroduction(parsing: bytes))
  }

  /// The maximum number of introductions: the receiver verifies a signature for each.
  package static let chainLimit = 16
  /// The maximum size of a key or signature. P-256 takes 91 and at most 72 bytes of DER.
  fileprivate static let byteLimit = 1024
}

extension WireIntroduction {
  init(_ value: Introduction) {
    self.init()
    cluster = value.cluster.rawValue
    incarnation = value.incarnation
    node = value.node.rawValue
    key = blob(value.key.bytes)
    index = value.index
    signer = blob(value.signer)
    signature = blob(value.signature)
  }
}

extension Introduction {
  init(_ wire: WireIntroduction) throws(MalformedData) {
    guard wire.cluster != 0 else { throw .missing("Introduction.cluster") }
    guard (1...Self.byteLimit).contains(wire.signer.count) else {
      throw .invalid("Introduction.signer", why: "has \(wire.signer.count) bytes")
    }
    guard (1...Self.byteLimit).contains(wire.signature.count) else {
      throw .invalid("Introduction.signature", why: "has \(wire.signature.count) bytes")
    }
    self.init(
      cluster: ClusterID(wire.cluster),
      incarnation: try bounded(wire.incarnation, "Introduction.incarnation"),
      node: try nodeID(wire.node, "Introduction.node"),
      key: try digest(wire.key, "Introduction.key"),
      index: try bounded(wire.index, "Introduction.index"), signer: array(wire.signer),
      signature: array(wire.signature))
  }
}
