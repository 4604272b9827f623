package import Platform

/// What a server needs to invite other machines.
package protocol InvitationAccess: ActingNode {
  /// The CHECK of a connection string, by which a machine recognises this node's certificate.
  var certificateCheck: String { get }
  /// The drafts of this agent, which outlive a request.
  var invitationDrafts: Shared<InvitationDrafts> { get }
}
