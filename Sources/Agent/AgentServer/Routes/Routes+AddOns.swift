// Routes about programs, images and the pods' network.

import AgentAPI
import Components
import Hummingbird
import Membership
import NetworkPolicies
import NodeCommands
import NodeRuntime
import Platform

extension Routes {
  var addOns: [ServedRoute] {
    [
      serve(API.program) { call in
        let bytes = try await Provisioning(agent).chunk(call.body, for: call.key)
        return AgentResponse.bytes(bytes, type: "application/octet-stream")
      },
      serve(API.archive) { call in
        guard let digest = call.context.parameters.get("digest").flatMap({ Digest($0) }) else {
          throw HTTPError(.notFound)
        }
        let offset = Int64(clamping: try call.query.number("offset") ?? 0)
        let bytes = try NodeArchives(agent).chunk(of: digest, at: offset)
        return AgentResponse.bytes(bytes, type: "application/octet-stream")
      },
    ]
  }

  var podNetwork: [ServedRoute] {
    [
      answer(API.ranges) { call in
        let known = try ["incarnation", "after"].map { try call.query.number($0) ?? 0 }
        let change = try await agent.controlPlane("list ranges").ranges(since: known)
        try call.check()
        return change
      },
      answer(API.probePeer) { call in
        guard let id = call.query.text("node").flatMap({ NodeID($0) }) else { return "" }
        return try await Networking(agent).name(ofProbed: id, by: call.member.id) ?? ""
      },
      answer(API.probesAnswer) { call in
        call.query.text("node").flatMap { NodeID($0) }.map(agent.probes.answers) ?? false
      },
      answer(API.policyRules) { call in
        let known = call.query.text("version") ?? ""
        let update = try await Guarding(agent).update(of: call.member.name, after: known)
        try call.check()
        return update
      },
      perform(API.guardPod) { try await agent.startingPods.hold($0.body) },
      answer(API.policyVerdict) { call in
        try await Guarding(agent).verdict(
          from: call.query.text("from") ?? "", to: call.query.text("to") ?? "")
      },
    ]
  }
}
