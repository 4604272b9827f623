// The cluster and the role of this node. Renaming this file into place switches the node to
// another cluster.

import Basics
import EventLog
import FoundationEssentials
package import Membership
package import Platform

/// `identity/node.json`. Ids are hex text, because some JSON parsers round large numbers.
package struct NodeFile: Codable, Sendable, Equatable {
  package enum LocalRole: String, Codable, Sendable {
    case controlPlane = "control-plane"
    case worker
  }
  package var cluster: String
  package var node: String
  package var name: String
  package var role: LocalRole
  /// The address of this node when it last ran.
  package var address: String
  /// Whether the operator specified that address; nil from earlier versions.
  package var isAddressChosen: Bool?
  package var clusterPort: Int
  package var datastorePort: Int
  package var apiserverPort: Int
  /// Set when a verified member reported that this node is not a member.
  package var departed: DepartureRecord?
  /// The SHA-256 of the connection string that it joined with, so that repeating the `join`
  /// succeeds.
  package var joinedBy: String?
  /// The name before `join --name` changed it. The unit file may still start the node with it.
  package var earlierName: String?
  /// The index of the event that gave the node its role; nil if it joined with that role.
  package var roleIndex: UInt64?
  /// True if it serves no Kubernetes API as a control-plane node.
  package var isArbiter: Bool?
  /// The newest recovery at the time when this node began its log, which may not have it yet.
  package var recovery: RecoveryMark?
  /// The highest incarnation that this node has agreed to.
  package var promisedIncarnation: UInt64?
  /// The last recovery that this node carried out, if the cluster had objects.
  package var ownRecovery: OwnRecovery?

  /// What a recovery on this node kept.
  package struct OwnRecovery: Codable, Sendable, Equatable {
    /// The index of its `cluster.recovered`.
    package var index: UInt64
    /// The last revision of the datastore before it.
    package var revision: UInt64

    package init(index: UInt64, revision: UInt64) {
      self.index = index
      self.revision = revision
    }
  }

  package init(
    cluster: String, node: String, name: String, role: LocalRole, address: String,
    isAddressChosen: Bool? = nil, clusterPort: Int, datastorePort: Int, apiserverPort: Int,
    roleIndex: UInt64? = nil
  ) {
    self.cluster = cluster
    self.node = node
    self.name = name
    self.role = role
    self.address = address
    self.isAddressChosen = isAddressChosen
    self.clusterPort = clusterPort
    self.datastorePort = datastorePort
    self.apiserverPort = apiserverPort
    self.roleIndex = roleIndex
  }

  package struct DepartureRecord: Codable, Sendable, Equatable {
    package var index: UInt64
    package var actor: String
    package var how: String
    /// RFC 3339; nil from earlier versions.
    package var time: String?
    /// The last revision that the recovery kept; nil unless the recovering node sent the record.
    package var keptRevision: UInt64?

    package init(index: UInt64, actor: String, how: String, time: String? = nil) {
      self.index = index
      self.actor = actor
      self.how = how
      self.time = time
    }

    fileprivate static let byRecovery = "lost in a recovery"

    /// Creates the record of a node that the recovered log does not know.
    package init(lostIn recovery: RecoveryMark) {
      self.init(index: recovery.index, actor: "an operator", how: Self.byRecovery)
    }

    /// Whether the cluster was recovered without the node.
    package var isByRecovery: Bool { how == Self.byRecovery }

    /// `removed at index 7 (2026-10-24T03:12:00Z) by root@n1`.
    package var summary: String {
      "\(how) at index \(index)\(time.map { " (\($0))" } ?? "") by \(actor)"
    }
  }

  package var nodeID: NodeID? { NodeID(node) }
  package var clusterID: ClusterID? { UInt64(cluster, radix: 16).map { ClusterID($0) } }

  /// Returns the content of the file; nil if it does not exist.
  /// - Throws: `Failure` if the file is damaged.
  package static func load(_ directory: DataDirectory) throws(Failure) -> NodeFile? {
    guard let bytes = try directory.read(directory.nodeFile) else { return nil }
    guard let file = try? JSONDecoder().decode(NodeFile.self, from: Data(bytes)),
      file.nodeID != nil, file.clusterID != nil
    else {
      throw Failure(
        "cannot read \(directory.nodeFile): it is damaged; nothing was changed. Restore it from a "
          + "backup, or remove the node from its cluster and start with an empty data dir",
        .damaged)
    }
    return file
  }
}

extension DataDirectory {
  /// Whether the log of a control-plane node is missing, although no unfinished change would
  /// create it.
  package var isLogMissing: Bool {
    // Without a readable node.json, it is unknown whether the node needs a log.
    guard let file = try? NodeFile.load(self), file.role == .controlPlane, file.departed == nil
    else { return false }
    return !hasUnfinishedChange && !exists(log + "/data.mdb")
  }

  /// Whether the next start finishes or undoes a change of the log or the identity.
  package var hasUnfinishedChange: Bool {
    hasUnfinishedMove
      || [newLog, newIdentity + "/node.json", joinIntent, leaveIntent].contains { exists($0) }
  }

  /// Whether `log/` may have only a part of its files, until the next start.
  package var hasUnfinishedMove: Bool { exists(logInRepair) || exists(discardMark) }
}

extension NodeFile.DepartureRecord {
  package init(_ gone: DepartedNode) {
    let how =
      switch gone.how {
      case .left: "left"
      case .removed(let forced): forced ? "removed by force" : "removed"
      case .replaced: "replaced by another machine"
      case .clusterSuperseded: "left behind"
      case .lostInRecovery: Self.byRecovery
      }
    self.init(index: gone.index, actor: gone.actor, how: how, time: gone.time.rfc3339)
  }
}

extension DataDirectory {
  /// Returns a description of the log's owner if that is another node; nil if it is this node or
  /// unknown.
  package func foreignLogDescription(for file: NodeFile) -> String? {
    guard let owner = try? EventLog.identity(of: log) else { return nil }
    let cluster = ClusterID(owner.cluster)
    let node = NodeID(owner.node)
    guard cluster != file.clusterID || node != file.nodeID else { return nil }
    return "the log in \(log) belongs to node \(node) of cluster \(cluster), but this is node "
      + "\(file.node) of cluster \(file.cluster)"
  }
}
