// The routes that bring programs and images to nodes, and their JSON types.

import NIOHTTP1
package import NodeKit

extension API {
  package static let program = Route<ProgramRequest, [UInt8]>(
    .POST, "/v1/programs", .anyKey, on: .cluster)
  /// Makes the agent fetch kubectl.
  package static let fetchKubectl = Route<Nothing, [String]>(.POST, "/v1/programs/kubectl", .local)
  /// A part of a `Tarball`, from the parameter `offset` on.
  package static let tarball = Get<[UInt8]>(.GET, "/v1/archives/:digest", .member, on: .cluster)
}

/// Asks a control-plane node for a part of a program.
package struct ProgramRequest: Codable, Sendable {
  /// The secret of an invitation, from a node that is no member yet.
  package var token: String?
  /// As `ProgramSet.name`.
  package var set: String
  package var name: String
  package var offset: Int64

  package init(token: String?, set: String, name: String, offset: Int64) {
    self.token = token
    self.set = set
    self.name = name
    self.offset = offset
  }
}
