// The routes of notifications.

import NIOHTTP1
package import NodeKit

extension API {
  /// For each channel of messages, whether this server has a quorum or has reported its loss.
  package static let quorumNews = Get<[String: String]>(
    .GET, "/v1/notifications/quorum", .peer, on: .cluster)
  /// Whether this machine's processors are starved.
  package static let isStarved = Get<Bool>(.GET, "/v1/starved", .controlPlane, on: .cluster)
}
