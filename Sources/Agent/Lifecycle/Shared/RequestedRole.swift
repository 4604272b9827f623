package import Membership
import NodeKit

/// A role as operators name it. The log has an arbiter as a control-plane node that serves no
/// Kubernetes API.
package enum RequestedRole: String, Sendable {
  case worker
  case controlPlane = "control-plane"
  case arbiter

  init(isWorker: Bool, isArbiter: Bool?) {
    self = isWorker ? .worker : isArbiter == true ? .arbiter : .controlPlane
  }

  init(of file: NodeFile) { self.init(isWorker: file.role == .worker, isArbiter: file.isArbiter) }

  /// The role in the log.
  package var recorded: NodeRole { self == .worker ? .worker : .controlPlane }

  /// What a sentence calls a node of this role.
  var noun: String { self == .arbiter ? rawValue : recorded.noun }
}
