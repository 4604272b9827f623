import Basics
import Membership

/// Notices that another load balancer keeps replacing the addresses of one Service.
struct LoadBalancerConflict: Sendable {
  /// An address that was only left behind is corrected at the first attempt.
  private static let limit = 5

  /// All addresses that muster has chosen for it.
  var own: Set<Host> = []
  /// The versions of the Service that had any other address.
  private var contested: Set<String> = []

  /// Notes its present addresses, and returns whether muster is to give way.
  mutating func isLost(_ service: Service) -> Bool {
    guard !own.isSuperset(of: service.addresses) else { return false }
    contested.insert(service.metadata.resourceVersion)
    return contested.count >= Self.limit
  }
}
