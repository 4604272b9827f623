// What nodes ask each other about their membership, and the routes of a recovery.

import Basics
import Hummingbird
import Lifecycle
import Logging
import Membership
import NIOCore
import NodeKit
import Platform
import Projections

extension Routes {
  var membership: [ServedRoute] {
    [
      answer(API.admit) { call in
        let body = try await call.body
        do { return try await Admission(agent.acting).admit(body, key: call.key) } catch {
          if !body.dryRun || body.precedesJoin == true {
            noteRefusal("admit \(body.name), \(body.clusterAddress)", error)
          }
          throw error
        }
      },
      answer(API.membershipState) { call in
        if let other = call.query[.ofKey] {
          try call.check(.member)
          return try await MemberQueries(agent).membershipStatus(of: other)
        }
        var answer = try await MemberQueries(agent).membershipStatus(of: call.key)
        if answer.standing == .member {
          answer.pending = PendingIntents(agent.acting).sentences.first
        }
        return answer
      },
      answer(API.membership) { try await MemberQueries(agent).membership(of: $0.key) },
      answer(API.succession) {
        try ClusterSuccession(agent).handleSuccession(await $0.body, from: $0.key)
      },
      answer(API.invitationProof) {
        try await InvitationOperation(agent.acting).proof($0.query[.id] ?? "")
      },
      perform(API.serverNotice) { call in
        guard case .worker(let worker) = agent.mode else { throw APIError.forbidden }
        try worker.follow(try await call.body, from: call.key)
      },
      perform(API.keepBackupKey) { call in
        let body = try await call.bytes(upTo: BackupKeyFiles.sizeLimit)
        try TakeoverOperation(agent).keep(backupKey: body, of: call.member.name)
      },
      answer(API.takeOver) { call in
        try await TakeoverOperation(agent).takeOver(
          from: call.query[.nodeID], fetches: call.query.flag(.fetch))
      },
      answer(API.settingFiles) { _ in try await TakeoverOperation(agent).settingFiles() },
      answer(API.role) { _ in agent.acting.roleAnswer() },
      answer(API.reach) { call in
        try call.check(.anyKey)
        return await Reachability(agent.acting).reach(try await call.body.targets)
      },
      // The change is finished also if the caller goes away.
      perform(API.arbiter) { call in
        try await uncancelled {
          try await RoleOperation(agent.acting).setArbiter(call.query.flag(.on))
        }
      },
    ]
  }

  /// Logs why a machine was not admitted, except for timeouts, after which it asks again.
  func noteRefusal(_ action: String, _ error: any Error) {
    let refusal = error as? MicroK8sRefusal
    let described = APIError(describing: error)
    guard refusal != nil || described.exitCode != .timedOut else { return }
    agent.logger.warning("refused to \(action): \(refusal?.text ?? described.error)")
  }

  var recovery: [ServedRoute] {
    [
      answer(API.recoveryPlan) { _ in try await RecoveryQueries(agent).recoveryAnswer() },
      progress(API.recover) {
        try await RecoverOperation(agent.acting, report: $2).recover($0, actor: $1)
      },
      progress(API.rejoin) { body, _, report in
        try await RejoinOperation(agent.acting, report: report).rejoin(body)
      },
      answer(API.acceptLoss) { _ in try await RecoveryQueries(agent).acceptLoss() },
      perform(API.diskTrial) { _ in try await ShutdownHandover(agent).tryDisks() },
      answer(API.holdings) { try await RecoveryQueries(agent).inventory(for: $0.key) },
      perform(API.promise) {
        try await RecoverOperation(agent.acting).promise($0.query.number(.incarnation) ?? 0)
      },
      answer(API.inviteLostNode) {
        try await RecoveryQueries(agent).inviteLostNode($0.key, isCheck: $0.query.flag(.onlyCheck))
      },
    ]
  }
}
