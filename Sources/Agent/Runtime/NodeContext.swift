// What all parts of an agent share: settings, identity, event loops and the logger.

package import Basics
package import Logging
package import Membership
package import NIOCore
package import NodeKit
package import Platform
package import Transport

/// Shared by everything that runs in one agent.
package struct NodeContext: Sendable {
  package var settings: AgentSettings
  package var identity: NodeIdentity
  package var file: NodeFile
  /// Runs the replica and the links; nothing else may block it.
  package var coreLoop: any EventLoop
  /// Runs the datastore and serves its clients, so that large lists and cold disks never delay the
  /// membership.
  var datastoreLoop: any EventLoop
  package var group: any EventLoopGroup
  package var logger: Logger
  package var tasks: OwnedTasks

  package var directory: DataDirectory { settings.dataDirectory }
  package var key: Digest? { Digest(bytes: identity.keyDigest) }
}

/// What a running role tells its agent.
package enum NodeNotice: Sendable {
  /// A verified member says that this node departed.
  case departed(NodeFile.DepartureRecord)
  /// A verified member says that this node is a worker now.
  case demoted(DemotionNotice)
  /// The control plane lists this worker as one of its nodes.
  case promoted
  /// A verified peer says that this node is a member of a newer incarnation.
  case recovered(RecoveryMark, by: NodeID)
  /// The node cannot continue.
  case stopped(Failure)

  /// Takes the reason for which a peer refused a link.
  init?(refusalBy peer: NodeID, _ reply: [UInt8]) {
    if let departure = try? JSON.decode(NodeFile.DepartureRecord.self, reply) {
      self = .departed(departure)
    } else if let notice = try? JSON.decode(DemotionNotice.self, reply) {
      self = .demoted(notice)
    } else {
      guard let recovery = try? JSON.decode(RecoveryMark.self, reply) else { return nil }
      self = .recovered(recovery, by: peer)
    }
  }
}

/// Takes a notice, and returns at once.
package typealias NoticeHandler = @Sendable (NodeNotice) -> Void
