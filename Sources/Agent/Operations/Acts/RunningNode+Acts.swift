package import Lifecycle

extension RunningNode {
  /// This node, for any act.
  package var acting:
    any InvitationAccess & LeaveAccess & RecoveryAccess & RoleAccess & RolloutAccess
  {
    ActingAgent(self)
  }
}
