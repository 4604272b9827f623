package import FeatureKit
import Membership
import NodeKit
package import Rules

/// What the controllers of the ingress and its certificates need from this machine.
package struct IngressTools: AgentFeature {
  private let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  package func keepers(for lifetime: KeeperLifetime) -> [any Keeper] { [] }

  package func routes<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [
      server.answer(API.challenge) {
        try await IngressCertificates(agent).answer(to: $0.pathVariable("token") ?? "")
      }
    ]
  }

  package func run(_ errand: any Errand, on log: any ClusterLog) async throws -> (any Sendable)? {
    guard let errand = errand as? IngressErrand else { return nil }
    return try await answer(errand, on: log)
  }

  private func answer(_ errand: IngressErrand, on log: any ClusterLog) async throws
    -> IngressErrand.Answer
  {
    switch errand {
    case .orderCertificate(let order):
      return .ordered(await CertificateOrderer(agent).run(order, in: log.cluster().setup))
    case .readCertificate(let name, let namespace, _):
      return .validity(try await IngressCertificates(agent).validity(ofSecret: name, in: namespace))
    case .askForRenewal(let name, let namespace, _):
      let setup = await log.cluster().setup
      return .renewalWindow(
        try await IngressCertificates(agent).renewalWindow(ofSecret: name, in: namespace, setup))
    case .listRoutes(let pods, let path):
      return await TraefikReader(agent).routes(ofOneOf: pods, at: path)
    case .readLog(let pod):
      return await TraefikReader(agent).log(of: pod)
    }
  }
}
