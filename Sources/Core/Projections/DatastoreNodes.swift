// The two lists that scripts read from `status`.

package import Basics
package import Membership

/// The datastore addresses of voters (masters) and standbys, in the order of joining. Members
/// without such an address are left out.
package struct DatastoreNodes: Codable, Hashable, Sendable {
  package var masters: [Address]
  package var standbys: [Address]

  package init(_ cluster: Cluster) {
    masters = cluster.nodes(.voter).compactMap(\.record.endpoints.datastore)
    standbys = cluster.nodes(.standby).compactMap(\.record.endpoints.datastore)
  }
}
