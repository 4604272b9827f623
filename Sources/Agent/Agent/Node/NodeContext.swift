// What all parts of an agent share: settings, identity, event loops and the logger.

import Certificates
import Logging
import Membership
import NIOCore
import NodeFiles
import NodeOptions

/// Shared by everything that runs in one agent.
struct NodeContext: Sendable {
  var settings: Settings
  var identity: NodeIdentity
  var file: NodeFile
  /// Runs the replica and the links; nothing else may block it.
  var coreLoop: any EventLoop
  /// Runs the datastore and serves its clients, so that large lists and cold disks never delay the
  /// membership.
  var datastoreLoop: any EventLoop
  var group: any EventLoopGroup
  var logger: Logger

  var directory: DataDirectory { settings.dataDirectory }
  var key: Digest? { Digest(bytes: identity.keyDigest) }
}
