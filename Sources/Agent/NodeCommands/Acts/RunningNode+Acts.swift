package import Lifecycle
package import NodeRuntime

extension RunningNode {
  /// This node, for any act.
  package var acting: any LeaveAccess & RecoveryAccess & RoleAccess & RolloutAccess {
    ActingAgent(self)
  }
}
