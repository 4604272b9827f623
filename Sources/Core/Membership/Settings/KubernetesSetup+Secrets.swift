// A new key for Secrets comes in three rollouts. The settings say which one is next, so any leader
// can go on. Each API server can read what any other writes, before, during and after each of them:
//
//   1. All read with the new key.
//   2. All write with it.
//   3. Every Secret is written again, and then the previous key is dropped.

extension KubernetesSetup {
  /// Whether muster has a key for the Secrets.
  package var encryptsSecrets: Bool {
    self[SettingKey.secretsKey] != nil || self[SettingKey.nextSecretsKey] != nil
  }

  /// Whether the settings ask for a first key.
  package var lacksSecretsKey: Bool {
    !encryptsSecrets && self[SettingKey.ownEncryption] == nil
      && (isHardened || self[SettingKey.previousSecretsKey] != nil)
  }

  /// The second or third rollout of a new key; nil if none is due.
  package var nextSecretsStage: RolloutPlan? {
    let key = self[SettingKey.secretsKey]
    let previous = self[SettingKey.previousSecretsKey]
    if key != nil, previous != nil {
      return RolloutPlan(changing: [Setting(SettingKey.previousSecretsKey, nil)])
    }
    guard let next = self[SettingKey.nextSecretsKey] else { return nil }
    return RolloutPlan(changing: [
      Setting(SettingKey.secretsKey, next), Setting(SettingKey.nextSecretsKey, nil),
      Setting(SettingKey.previousSecretsKey, key ?? previous ?? "none"),
    ])
  }

  /// Whether the leader begins another rollout by itself. After one that failed or was aborted,
  /// that takes a command.
  package var continuesWithSecrets: Bool {
    rollout?.position.stage == .finished && (lacksSecretsKey || nextSecretsStage != nil)
  }
}

extension RolloutPlan {
  /// Whether all Secrets must be written again before the first step.
  package var rewritesSecrets: Bool {
    changes.contains(Setting(SettingKey.previousSecretsKey, nil))
  }
}
