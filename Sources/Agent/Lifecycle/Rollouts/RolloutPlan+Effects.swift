import Membership

extension RolloutPlan {
  /// Whether the kubelets have turns only for settings that the agents follow, without a restart.
  var concernsOnlyNetwork: Bool {
    let keys = [
      AddOn.networkPolicy.rawValue, SettingKey.probes, SettingKey.podMTU,
      SettingTable.rows.encryption.name, SettingTable.rows.keyGeneration.name,
    ]
    return task == .set && changes.allSatisfy { keys.contains($0.key) }
  }

  /// Returns whether a member's turn begins with a drain.
  func drains(_ member: Member, upgradingTo release: String?) -> Bool {
    guard task == .upgrade else { return task == .reboot }
    return release.flatMap { KubernetesRelease($0) }?.minor != member.record.kubernetes?.minor
  }

  /// Whether it is a stage of a new key for Secrets.
  var concernsSecretsKey: Bool { changes.first?.key.hasPrefix("secrets.") == true }

  /// What a stage of a new key for Secrets is for; nil for other plans.
  var purpose: String? {
    if rewritesSecrets { return "the previous key for Secrets is retired" }
    if changes.contains(where: { $0.key == SettingKey.secretsKey }) {
      return "the API servers write Secrets with the new key"
    }
    return changes.first?.key == SettingKey.nextSecretsKey
      ? "the API servers learn a new key for Secrets" : nil
  }

  /// Returns the plan with the ingress turned on, if it asks for certificates.
  func withIngress(in setup: KubernetesSetup) -> RolloutPlan {
    let asks = changes.contains { $0.key == SettingTable.rows.acmeEmail.name && $0.value != nil }
    guard asks, !setup.has(.ingress), !changes.contains(where: { $0.key == AddOn.ingress.rawValue })
    else { return self }
    var plan = self
    plan.changes =
      RolloutPlan(changing: changes + [Setting(AddOn.ingress.rawValue, isOn: true)]).changes
    return plan
  }
}
