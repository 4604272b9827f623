import Certificates
import Lifecycle
import NodeRuntime
import Platform

extension ActingAgent: InvitationAccess {
  var certificateCheck: String { identity.pin }
  var invitationDrafts: Shared<InvitationDrafts> { agent.invitations }
}
