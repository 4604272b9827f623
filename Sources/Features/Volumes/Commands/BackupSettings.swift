// What `muster set backup.to=...` does on this machine, before and after the cluster's part.

import ArgumentParser
import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import VolumesFeature

enum BackupSettings {
  /// Fetches restic. A cluster without a key gets this node's, which is created if necessary.
  /// - Returns: the settings to add.
  static func prepare(for changes: [Setting], _ agent: LocalAgent) async throws -> [GivenSetting] {
    let directory = agent.directory
    try await agent.follow(RolloutRequest(.check(RolloutPlan(changing: changes))))
    let store = ProgramStore(directory)
    _ = try await FetchDisplay.tool(.restic, from: store.current?.source, into: store)
    let setup = try await agent.state().setup
    guard setup[\.backupKey] == nil, !changes.contains(where: { $0.key == SettingKey.backupKey })
    else { return [] }
    if !directory.exists(directory.backupKey) {
      try directory.write(Array((hex(Random.bytes(32)) + "\n").utf8), to: directory.backupKey)
    }
    Terminal.note(
      "note: the key is \(directory.backupKey). Keep a copy on another machine: without it, nobody "
        + "can read the backups")
    return [try GivenSetting("\(SettingKey.backupKey)=\(directory.backupKey)")]
  }

  /// Waits for a backup, unless the target is the earlier one and its last backup has succeeded.
  /// - Parameter earlier: the state before the command.
  static func takeFirstBackup(since earlier: KubernetesSetup, _ agent: LocalAgent) async throws {
    let isNew = try await agent.state().setup.backupTargetIndex != earlier.backupTargetIndex
    if !isNew, earlier.lastRound?.problems.isEmpty == true { return }
    // The leader begins the first round to a new target by itself.
    try await agent.follow(RoundRequest(isFresh: !isNew))
  }
}

extension LocalAgent {
  /// Waits for a round of backups.
  func follow(_ request: RoundRequest) async throws {
    try await ProgressStream.follow(
      API.backUp(request), of: client, timeout: .seconds(7 * 86_400),
      lost: "the agent here ended. A backup that has begun goes on; see: muster volume list",
      interrupted: "the backup goes on; see: muster volume list")
  }
}
