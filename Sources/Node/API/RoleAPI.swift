// Messages about the roles of nodes.

import Basics
package import Membership
package import Platform

/// `POST /v1/node/role` on the local socket.
package struct LocalRoleChange: Codable, Sendable {
  package var command: String
  /// A name, an id or an address.
  package var target: String
  /// `worker`, `control-plane` or `arbiter`.
  package var role: String
  package var reason: String
  package var timeoutSeconds: Double
  /// Whether pods end although a disruption budget forbids it.
  package var ignoresBudgets: Bool?

  package init(
    command: String, target: String, role: String, reason: String, timeoutSeconds: Double
  ) {
    self.command = command
    self.target = target
    self.role = role
    self.reason = reason
    self.timeoutSeconds = timeoutSeconds
  }
}

/// `GET /v1/role` on the cluster port, for control-plane nodes: the node's current role and its
/// addresses as a control-plane node, which only the node itself knows.
package struct RoleAnswer: Codable, Sendable {
  package var node: String
  /// `worker` or `control-plane`.
  package var role: String
  /// Why it does not serve in that role yet; nil if it does.
  package var pending: String?
  package var version: String
  package var eventFormat: Int
  /// As in `JoinRequest`.
  package var newestEventFormat: Int?
  package var datastoreAddress: String
  package var apiserverAddress: String

  package init(
    node: String, role: String, pending: String? = nil, version: String, eventFormat: Int,
    newestEventFormat: Int? = nil, datastoreAddress: String, apiserverAddress: String
  ) {
    self.node = node
    self.role = role
    self.pending = pending
    self.version = version
    self.eventFormat = eventFormat
    self.newestEventFormat = newestEventFormat
    self.datastoreAddress = datastoreAddress
    self.apiserverAddress = apiserverAddress
  }

  /// Returns the known endpoints with the addresses that a control-plane node adds.
  package func endpoints(with known: Endpoints) throws(Failure) -> Endpoints {
    guard let datastore = Address(datastoreAddress), let apiserver = Address(apiserverAddress)
    else { throw Failure("the node's answer names no addresses") }
    var endpoints = known
    endpoints.datastore = datastore
    endpoints.apiserver = apiserver
    return endpoints
  }
}

/// Tells a node that connects as a control-plane node that the log has it as a worker.
package struct DemotionNotice: Codable, Sendable {
  /// The index of the event that made it a worker.
  package var workerSince: UInt64
  /// The control plane as the answering member knows it; nil unless requested.
  package var endpoints: EndpointsAnswer?

  package init(workerSince: UInt64, endpoints: EndpointsAnswer? = nil) {
    self.workerSince = workerSince
    self.endpoints = endpoints
  }
}
