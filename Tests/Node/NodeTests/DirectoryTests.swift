// Tests of which keys may connect while this node's log is behind.

import Basics
import Membership
import Replication
import Testing

@testable import NodeKit
@testable import Transport

@Suite("The directory of nodes while roles change")
struct DirectoryTests {
  private let key = Digest(bytes: [UInt8](repeating: 3, count: 32))!  // 32 bytes are a digest
  private let address = Address("127.0.0.3:19001")!  // a valid constant

  /// Returns a state with one node that has the role since an index.
  private func log(_ role: NodeRole, since index: UInt64) -> Cluster {
    log([member(3, key, role, since: index)])
  }

  private func log(_ members: [Member]) -> Cluster {
    Cluster(id: ClusterID(1), incarnation: 1, formed: Timestamp(milliseconds: 0), nodes: members)
  }

  private func member(
    _ id: UInt64, _ key: Basics.Digest, _ role: NodeRole, since index: UInt64
  ) -> Member {
    var member = Member(
      record: NodeRecord(
        id: NodeID(id), name: "n\(id)", role: role,
        endpoints: Endpoints(cluster: address, datastore: role == .worker ? nil : address),
        key: key,
        failureDomain: "1", version: "1"),
      joined: Timestamp(milliseconds: 0), joinIndex: 2, endpointIndex: index)
    member.roleIndex = index
    return member
  }

  private func directory(introducedAt index: UInt64) -> MemberDirectory {
    var directory = MemberDirectory(cluster: ClusterID(1))
    directory.introduced[key] = MemberDirectory.Entry(
      id: NodeID(3), name: "n3", role: .controlPlane, cluster: address, datastore: address,
      key: key,
      since: index)
    return directory
  }

  @Test("An introduction is valid until the log reaches its index")
  func introduced() {
    let before = directory(introducedAt: 9).updated(with: log(.worker, since: 2))
    #expect(before.entry(key)?.role == .controlPlane && before.admits(key))
    #expect(before.peers(without: NodeID(1)).map(\.id) == [NodeID(3)])
    #expect(before.datastore(of: 3) == address)
    let after = before.updated(with: log(.controlPlane, since: 9))
    #expect(after.introduced.isEmpty && after.admits(key))
  }

  @Test("An introduction from before a demotion is invalid")
  func demoted() {
    let after = directory(introducedAt: 9).updated(with: log(.worker, since: 12))
    #expect(after.entry(key)?.role == .worker && !after.admits(key))
    #expect(after.peers(without: NodeID(1)).isEmpty)
  }

  /// Returns a signed statement that a key belongs to a control-plane node since an index.
  private func introduction(
    signedBy signer: NodeIdentity, for other: NodeIdentity, since index: UInt64
  ) throws
    -> Introduction
  {
    var introduction = Introduction(
      cluster: ClusterID(1), incarnation: 1, node: NodeID(3),
      key: try #require(Digest(bytes: other.keyDigest)), index: index,
      signer: signer.publicKeyDER, signature: [])
    introduction.signature = try signer.sign(introduction.statement)
    return introduction
  }

  @Test("A member's introduction admits a new node, and a worker cannot introduce itself")
  func chain() throws {
    let member = try NodeIdentity.generate()
    let newcomer = try NodeIdentity.generate()
    let memberKey = try #require(Digest(bytes: member.keyDigest))
    let newKey = try #require(Digest(bytes: newcomer.keyDigest))
    let first = self.member(1, memberKey, .controlPlane, since: 1)
    var directory = MemberDirectory(cluster: ClusterID(1)).updated(with: log([first]))
    func hello(_ introductions: [Introduction]) -> Hello {
      Hello(
        protocolVersion: 1, cluster: ClusterID(1), incarnation: 1, node: NodeID(3), boot: 1,
        nonce: 1, lastIndex: 0, appliedIndex: 0, format: 1, introductions: introductions,
        datastore: address)
    }
    let genuine = try introduction(signedBy: member, for: newcomer, since: 9)
    let own = try introduction(signedBy: newcomer, for: newcomer, since: 1 << 40)
    #expect(directory.entry(introducedBy: hello([genuine]), key: newKey)?.since == 9)
    #expect(directory.entry(introducedBy: hello([own]), key: newKey) == nil)
    // The node was demoted and now introduces itself.
    directory = directory.updated(with: log([first, self.member(3, newKey, .worker, since: 12)]))
    #expect(directory.entry(introducedBy: hello([genuine, own]), key: newKey) == nil)
    let promoted = try introduction(signedBy: member, for: newcomer, since: 20)
    #expect(directory.entry(introducedBy: hello([promoted]), key: newKey)?.since == 20)
  }

  @Test("An unknown key may send a greeting, because that may contain an introduction")
  func unknown() {
    #expect(MemberDirectory(cluster: ClusterID(1)).admits(key))
  }
}
