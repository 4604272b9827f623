// What nodes ask each other about their membership, and the routes of a recovery.

import AgentAPI
import Membership
import NodeCommands
import NodeRuntime
import Platform
import Projections

extension Routes {
  var membership: [ServedRoute] {
    [
      answer(API.admit) { call in
        let body = try await call.body
        do { return try await Admission(agent).admit(body, key: call.key) } catch {
          if !body.dryRun || body.precedesJoin == true {
            Admission(agent).noteRefusal("admit \(body.name), \(body.clusterAddress)", error)
          }
          throw error
        }
      },
      answer(API.standing) { call in
        if let other = call.query[.ofKey] {
          try call.check(.member)
          return try await Admission(agent).membershipStatus(of: other)
        }
        var answer = try await Admission(agent).membershipStatus(of: call.key)
        if answer.standing == "member" {
          answer.pending = PendingIntents(agent).intentProblems.first?.observed
        }
        return answer
      },
      answer(API.membership) { try await Admission(agent).membership(of: $0.key) },
      answer(API.succession) {
        try ClusterSuccession(agent).handleSuccession(await $0.body, from: $0.key)
      },
      answer(API.invitationProof) { try await Inviting(agent).proof($0.query[.id] ?? "") },
      perform(API.serverNotice) { call in
        guard case .worker(let worker) = agent.mode else { throw APIError.forbidden }
        try worker.follow(try await call.body, from: call.key)
      },
      answer(API.takeOver) { call in
        try await Handover(agent).takeOver(
          from: call.query[.nodeID], fetches: call.query.flag(.fetch))
      },
      answer(API.settingFiles) { _ in try await Handover(agent).settingFiles() },
      answer(API.role) { _ in RoleChanging(agent).roleAnswer() },
      answer(API.reach) { call in
        try call.check(.anyKey)
        return await Reachability(agent).reach(try await call.body.targets)
      },
      // The change is finished also if the caller goes away.
      perform(API.arbiter) { call in
        try await uncancelled { try await RoleChanging(agent).setArbiter(call.query.flag(.on)) }
      },
    ]
  }

  var recovery: [ServedRoute] {
    [
      answer(API.recoveryPlan) { _ in try await Recovering(agent).recoveryAnswer() },
      progress(API.recover) { try await Recovering(agent).recover($0, actor: $1, report: $2) },
      progress(API.rejoin) { body, _, report in
        try await Rejoining(agent).rejoin(body, report: report)
      },
      answer(API.acceptLoss) { _ in try await Recovering(agent).acceptLoss() },
      answer(API.holdings) { try await Recovering(agent).holdings(for: $0.key) },
      perform(API.promise) {
        try await Recovering(agent).promise($0.query.number(.incarnation) ?? 0)
      },
      answer(API.inviteLostNode) {
        try await Rejoining(agent).inviteLostNode($0.key, isCheck: $0.query.flag(.onlyCheck))
      },
    ]
  }
}
