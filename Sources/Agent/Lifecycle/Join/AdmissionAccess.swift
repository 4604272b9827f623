package import Basics
package import Membership
package import NodeKit

/// What a server needs to admit another machine.
package protocol AdmissionAccess: ActingNode {
  /// Returns whether the node with this key runs at the address.
  func isRunning(_ key: Digest, at address: Address) async -> Bool
  /// Returns the files that this server gives to new nodes of a role.
  /// - Parameter action: the rest of the message "cannot ...".
  func bundle(for role: NodeRole, to action: String) throws -> OfferedBundle
  /// Returns what a new member starts with.
  /// - Parameter index: that of its `node.joined`; 0 for a dry run, which gets no secret.
  func joinAnswer(for record: NodeRecord, index: UInt64) throws -> JoinAnswer
}

/// The secret files that an operator gives to joining nodes. Both values are nil if there are none.
package struct OfferedBundle: Sendable {
  package var digest: Digest?
  package var files: [BundleFile]?

  package init(digest: Digest?, files: [BundleFile]?) {
    self.digest = digest
    self.files = files
  }
}
