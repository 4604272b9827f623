// A join and a leave are written down before the cluster is asked, and until their plan has ended.

package import Logging
import Membership
package import NodeKit
package import Platform

/// The content of the file of a `PendingIntent`.
package protocol Intent: Codable, Sendable {
  static var kind: PendingIntent { get }
}

extension Intent {
  package static func load(_ directory: DataDirectory) throws(Failure) -> Self? {
    guard let bytes = try directory.read(kind.path(directory)) else { return nil }
    return try JSON.decode(Self.self, bytes)
  }

  package func save(_ directory: DataDirectory) throws(Failure) {
    try directory.write(try JSON.encode(self), to: Self.kind.path(directory))
  }

  /// Moves a damaged file aside, so that it does not prevent the start.
  package static func setAsideIfDamaged(_ directory: DataDirectory, _ logger: Logger) throws {
    let path = kind.path(directory)
    // A file that cannot be read counts as damaged. It is kept, and the warning names it.
    guard (try? load(directory)) == nil, directory.exists(path) else { return }
    let kept = try directory.setAside(path, as: "damaged")
    logger.warning(
      """
      \(path) is damaged and was moved to \(kept). If a \(kind) was in progress, run muster \
      \(kind) again
      """)
  }
}

/// `join.json`, mode 0600: it holds the invitation's secret until the join is complete.
package struct JoinIntent: Intent {
  package static let kind = PendingIntent.join

  package var command: String
  package var connection: String
  package var worker: Bool
  /// True if it joins as an arbiter.
  package var arbiter: Bool?
  /// The member to replace, as it was typed.
  package var replaces: String?
  /// The name to join under, if not the node's current one.
  package var name: String?
  /// When the node stops asking the cluster; nil from an earlier version.
  package var limit: CommandDeadline?
  /// The id of the identity in `identity.new` that joins; nil if the node keeps its identity.
  package var node: String?
  /// The directory with the programs that it has fetched from the cluster.
  package var programs: String?
  /// True if the node's own cluster never had objects, invitations or other members.
  package var isUnused: Bool?
  /// DER of the verified certificate, against which later calls are verified.
  package var certificate: [UInt8]
  /// Set once the node is a member; only the switch is left then.
  package var answer: JoinAnswer?

  package init(_ join: LocalJoin, certificate: [UInt8]) {
    command = CommandID.generate().description
    connection = join.connection
    worker = join.worker
    arbiter = join.arbiter
    replaces = join.replaces
    name = join.name
    self.certificate = certificate
  }
}

/// `leave.json`.
package struct LeaveIntent: Intent {
  package static let kind = PendingIntent.leave

  package var command = CommandID.generate().description
  /// The cluster to leave.
  package var cluster: String
  /// Whether the departure is known, so that no request is needed.
  package var departed: Bool
  /// The index of the departure, if known.
  package var index: UInt64?
  /// Who asked for it; nil from an earlier version.
  package var actor: String?
  /// When the node stops asking the cluster; nil from an earlier version.
  package var limit: CommandDeadline?
  /// Whether this node may have the last copy of the Kubernetes CA's key.
  package var keepsCA: Bool?
  /// Whether the old cluster has this node's keys of backups, so that they are deleted here.
  package var dropsBackupKeys: Bool?
  /// The change that archives the log; nil for a leave.
  package var change: LogChange?
  /// The last revision of the old datastore, noted before that is archived.
  package var revision: UInt64?

  private enum CodingKeys: String, CodingKey {
    case command, cluster, departed, index, actor, limit, change, revision, dropsBackupKeys
    case keepsCA = "keepsAuthority"
  }

  package init(
    cluster: String, departed: Bool, actor: String? = nil, keepsCA: Bool? = nil,
    change: LogChange? = nil
  ) {
    self.cluster = cluster
    self.departed = departed
    self.actor = actor
    self.keepsCA = keepsCA
    self.change = change
  }
}
