// What a new control-plane node needs before it has the log: the members to connect to, and signed
// proof that it is a member itself.

import Basics
package import Membership
package import Platform
package import Replication

/// `identity/introductions.json`: a part of the join's answer, kept for as long as the node is a
/// member. A control-plane node keeps `members` current, to find the others if it loses its log.
package struct StoredIntroductions: Codable, Sendable {
  package var members: [MemberAddress] = []
  /// Hex-encoded introductions, the oldest first. Each is signed by a member or by the node
  /// introduced before it.
  package var chain: [String] = []

  package init(members: [MemberAddress] = [], chain: [String] = []) {
    self.members = members
    self.chain = chain
  }

  package var introductions: [Introduction] {
    chain.compactMap { text in
      bytes(hex: text).flatMap { try? Introduction(decoding: $0) }
    }
  }

  /// Returns a directory without a log, which knows the other members from this letter.
  package func directory(of cluster: ClusterID, for ownID: NodeID) -> MemberDirectory {
    var directory = MemberDirectory(cluster: cluster)
    for entry in members.compactMap(MemberDirectory.Entry.init) where entry.id != ownID {
      directory.introduced[entry.key] = entry
    }
    return directory
  }

  package func save(_ directory: DataDirectory) throws(Failure) {
    try directory.write(try JSON.encode(self), to: directory.introductions)
  }

  /// Returns an empty letter if there is no file.
  package static func load(_ directory: DataDirectory) throws -> StoredIntroductions {
    guard let bytes = try directory.read(directory.introductions) else { return .init() }
    return try JSON.decode(StoredIntroductions.self, bytes)
  }
}

extension MemberAddress {
  /// Returns nil for a worker.
  package init?(_ member: MemberDirectory.Entry) {
    guard let datastore = member.datastore else { return nil }
    self.init(
      node: member.id.description, name: member.name, datastore: datastore.description,
      cluster: member.cluster.description, key: member.key.description, since: member.since)
  }
}

extension MemberDirectory.Entry {
  package init?(_ member: MemberAddress) {
    guard let id = NodeID(member.node), let key = Digest(member.key),
      let cluster = Address(member.cluster), let datastore = Address(member.datastore)
    else { return nil }
    self.init(
      id: id, name: member.name, role: .controlPlane, cluster: cluster, datastore: datastore,
      key: key, since: member.since ?? 0)
  }
}
