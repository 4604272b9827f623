// The routes of the ingress.

import NIOHTTP1
package import NodeKit

extension API {
  /// The answer to a challenge of HTTP-01, for which the ingress asks.
  package static let challenge = Get<String>(
    .GET, "/.well-known/acme-challenge/:token", .anyone, on: .cluster)
}
