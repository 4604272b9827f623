// Routes about dead machines and floating addresses.

import Basics
import Membership
import NodeKit
import Platform

extension Routes {
  var failover: [ServedRoute] {
    [
      answer(API.fence) { try await MachineFencer(agent).fence($0.body, actor: $0.actor) },
      answer(API.apiServers) { _ in
        KubernetesAdministrator.servers(
          of: await (try agent.controlPlane("list API servers")).cluster())
      },
      answer(API.survey) { try await MachineFencer(agent).look(for: $0.body) },
      answer(API.comeback) { call in
        _ = try agent.controlPlane("admit nodes")
        try await MachineFencer(agent).comeBack(call.member.id)
        return ""
      },
      answer(API.grants) { try await FloatingAddresses(agent).grants(of: $0.member.id) },
      answer(API.renew) { try await FloatingAddresses(agent).renew($0.body) },
      answer(API.fitness) { call in
        guard let host = call.query[.address].flatMap(AddressPool.host) else {
          throw Failure("the parameter address is no IP address", .usage)
        }
        return try await FloatingAddresses(agent).fitness(
          for: host, probes: call.query.flag(.probe))
      },
      answer(API.ports) { _ in try await FloatingAddresses(agent).ownPorts() },
    ]
  }
}
