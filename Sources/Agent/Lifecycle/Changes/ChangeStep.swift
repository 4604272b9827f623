import Logging
package import NodeKit
package import Platform
import Transport

/// A step of a change. Each can be repeated, and leaves its files durable before the next begins.
enum ChangeStep {
  case role(RoleStep)
  case log(String, Logger.Metadata)
  /// A step whose failure, such as a full disk, is only logged.
  indirect case optional(ChangeStep)

  /// Renames the new node.json into place. That makes the change.
  case commit
  /// Writes node.json into `identity.new`, which makes that identity complete, and the change.
  case commitIdentity
  /// Brings the other files into line with node.json: `InitialNodeFiles.settle`.
  case settle

  case remove(String)
  case removeTree(String)
  case removeIdentity(String)
  case removeNewLog
  case requireRoomToArchive
  /// Moves the log with its datastore into `archive/`.
  case archiveLog(of: String, before: LogChange, keepsCA: Bool = false)
  /// Does that before a join, with the Kubernetes CA unless it is the given one.
  case archiveOwnCluster(String, newCA: String?)
  /// Creates `log.new` without events, for the node that node.json is going to name.
  /// `unlessLog`: not if an earlier attempt has put a log in place.
  case createEmptyLog(unlessLog: Bool)
  /// Creates an empty `log.new` that says what it lacks. The node abstains until it has that: on
  /// the way, it passes old configurations in which it voted.
  case createLogLacking(through: UInt64)
  case createRecoveredLog(RecoveredLog)
  /// Moves `log.new` to `log`.
  case useNewLog
  /// Notes the revision that clients of the datastore may know in `leave.json`, for `formCluster`.
  case noteRevision
  /// Creates keys in a directory, and `log.new` with the first events of a cluster.
  case formCluster(identity: String)
  case fill(() throws -> Void)

  /// Stores the Kubernetes CA and the introductions of a join's answer.
  case storeMembership(JoinAnswer, withCA: Bool = true)
  case storeBundle(JoinAnswer)
  case storeWorkerState(() throws -> [UInt8])
  /// Has the node run from a directory in `programs/`.
  case usePrograms(String)
  case removeCA
  case removeBackupKeys
  case replaceCA(KubernetesCA, archivesRetired: Bool)
  /// Tells `hooks.json` of the change before it happens, so that no crash loses its hooks.
  case recordForHooks(HookRecord)
}

/// A step that the running agent takes.
package enum RoleStep: Sendable {
  /// Stops the hooks, and stores those that wait before the node gives up its log or its list.
  case saveWaitingHooks
  case storeHookTrigger(HookTrigger)
  /// `keepsKubernetes`: its components go on, because the same node starts again.
  case stopNode(keepsKubernetes: Bool)
  /// Starts the role that node.json names, with the keys beside it.
  case startNode
  /// Ends the pods of a stopped node, and removes their network.
  case removePods
  case closeClusterPort, openClusterPort
  /// Ends the components and all that serves them, and starts what an arbiter or its opposite
  /// needs.
  case restartKubernetes
  /// Restarts the servers that use the Kubernetes CA.
  case restartServers
  /// Makes the next backup due, since the earlier ones have a CA that no node trusts.
  case outdateBackups
  /// Has the log record this node's addresses and version.
  case announce
}

/// The agent, as a change sees it.
package protocol RoleHost: AnyObject, Sendable {
  func perform(_ step: RoleStep) async throws
  /// Ends the process.
  func end(_ failure: Failure)
}
