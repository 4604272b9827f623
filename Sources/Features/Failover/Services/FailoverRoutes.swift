// The routes about dead machines and floating addresses.

import NIOHTTP1
package import NodeKit
package import Projections

extension API {
  package static let fence = Route<FenceRequest, String>(.POST, "/v1/nodes/fence", .local)
  /// Looks for the machines with these ids. The answer has the milliseconds since each was alive.
  package static let survey = Route<[String], [String: Int64]>(
    .POST, "/v1/survey", .peer, on: .cluster)
  /// The caller is about to start its kubelet. It is refused while the caller is fenced.
  package static let comeback = Route<Nothing, String>(.POST, "/v1/comeback", .member, on: .cluster)
  package static let grants = Get<GrantList>(.GET, "/v1/addresses", .member, on: .cluster)
  package static let renew = Route<RenewalRequest, RenewalAnswer>(
    .POST, "/v1/addresses", .peer, on: .cluster)
  /// With the parameters `address`, and `probe` to ask the link.
  package static let fitness = Get<AddressFitness>(.GET, "/v1/addresses/fit", .peer, on: .cluster)
  package static let ports = Get<MachinePorts>(.GET, "/v1/ports", .peer, on: .cluster)
}
