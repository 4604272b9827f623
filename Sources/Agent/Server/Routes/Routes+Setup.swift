// Routes about the settings, rollouts and users of Kubernetes.

import Basics
import Hummingbird
import Kubernetes
import Lifecycle
import Membership
import NIOCore
import NodeKit
import Platform

extension Routes {
  var setup: [ServedRoute] {
    [
      answer(API.nodeSettings) { try await SettingsInstaller(agent).settings(of: $0.member.id) },
      serve(API.settingFile) { call in
        guard let digest = call.context.parameters.get("digest").flatMap({ Digest($0) }) else {
          throw HTTPError(.notFound)
        }
        let bytes = try await SettingsInstaller(agent).file(digest, for: call.member)
        return AgentResponse.bytes(bytes, type: "application/octet-stream")
      },
      answer(API.storeSettingFile) { call in
        let body = try await call.bytes(upTo: SettingKey.fileLimit)
        return try SettingsInstaller(agent).store(body)
      },
      perform(API.discardSettingFiles) {
        try await SettingsInstaller(agent).discardEverywhere($0.body)
      },
      perform(API.discardOwnSettingFiles) { try await SettingsInstaller(agent).discard($0.body) },
      answer(API.checkRollout) {
        try await RolloutStepRunner(agent).check($0.body, withFiles: $0.query.flag(.withFiles))
      },
      answer(API.rebootRequired) { _ in try await RolloutStepRunner(agent).isRebootRequired() },
      answer(API.installing) { _ in try await RolloutStepRunner(agent).isInstalling() },
      answer(API.takeStep) { try await RolloutStepRunner(agent).take($0.body) },
      progress(API.rollOut) {
        try await RolloutOperation(agent.acting, report: $2).run($0, actor: $1)
      },
      progress(API.drain) {
        try await KubernetesAdministrator(agent).drainForMaintenance($0.target, report: $2)
      },
      answer(API.addUser) {
        try await KubernetesAdministrator(agent).add($0.body, actor: $0.actor)
      },
      answer(API.configUser) {
        try await KubernetesAdministrator(agent).configUser(actor: $0.actor)
      },
      answer(API.revokeUser) {
        try await KubernetesAdministrator(agent).revoke(
          user: $0.query[.name] ?? "", actor: $0.actor, reason: $0.query[.reason] ?? "")
      },
      answer(API.drainPlan) { call in
        let verb = call.query[.suppose] ?? ""
        return await CommandPreviewer(agent).podWarnings(verb, of: call.query[.node] ?? "")
      },
      answer(API.flags) { call in
        guard let component = call.query[.component].flatMap(Component.init) else {
          throw HTTPError(.notFound)
        }
        return try await ComponentCluster(agent).requireSupervisor().flags(of: component)
      },
    ]
  }
}
