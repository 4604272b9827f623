import Membership
import Platform
import Rules

extension FloatingAddresses {
  /// Runs an errand of the controller of load balancers.
  func answer(_ errand: LoadBalancerErrand, in cluster: Cluster) async throws
    -> LoadBalancerErrand.Answer
  {
    switch errand {
    case .listPorts(let id):
      guard let member = cluster.node(id) else { throw Failure("it is no member any more") }
      return .ports(try await ports(of: member))
    case .probe(let host):
      let members = LoadBalancerController.servingMembers(of: cluster)
      return .addressIsFree(await probe(host, from: members) == .fit)
    }
  }
}
