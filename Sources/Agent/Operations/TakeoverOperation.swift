import Basics
import FeatureKit
import Kubernetes
import Lifecycle
package import Membership
import NodeKit
import Platform

/// The part of a server that stays in a `Handover`. It compares the files of settings, and each
/// feature's `lacks`.
package struct TakeoverOperation: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Returns what this node lacks, each with the reason.
  package func takeOver(from id: NodeID?, fetches: Bool) async throws -> [String: String] {
    let cluster = try await SettingsInstaller(agent).confirmed(to: "take over").cluster
    guard let member = id.flatMap(cluster.node) else {
      throw Failure("that node is no member", .refused)
    }
    var reasons: [String: String] = [:]
    for lack in try await lacks(comparedWith: member, in: cluster) {
      reasons[lack.title] = "\(settings.name) is fetching it"
      let job = Job("handover of \(lack.title)", in: file.cluster, index: 0)
      guard fetches else { continue }
      let problem = try await agent.jobs.result(of: job, waiting: .zero) { () -> String in
        do { try await lack.fetch() } catch {
          return HandoverRules.failure(error, on: settings.name)
        }
        return ""
      }
      guard let problem else { continue }
      agent.jobs.forget(job)
      if !problem.isEmpty { reasons[lack.title] = problem }
    }
    return reasons
  }

  private func lacks(comparedWith member: Member, in cluster: Cluster) async throws
    -> [MissingArtifact]
  {
    var digests = cluster.setup.files
    // Exports and the history need earlier keys, too.
    if !member.isSuspected {
      digests.formUnion(
        try await call(API.settingFiles, at: member, timeout: .seconds(2)).compactMap { Digest($0) }
      )
    }
    let missing = digests.filter { SettingsInstaller(agent).files.read($0) == nil }
    var lacks =
      missing.isEmpty
      ? []
      : [
        MissingArtifact("keys or other files of settings") {
          try await SettingsInstaller(agent).fetch(missing, in: cluster)
        }
      ]
    for feature in agent.features.value {
      lacks += try await feature.lacks(comparedWith: member, in: cluster)
    }
    return lacks
  }

  /// Stores a key of backups that a member is going to delete.
  package func keep(backupKey: [UInt8], of member: String) throws {
    _ = try agent.controlPlane("keep a key of backups")
    // It has handed its keys on already, and deletes all that it has at the end.
    guard agent.changes.current != .leave else {
      throw Failure("\(settings.name) is leaving the cluster", .timedOut)
    }
    try BackupKeyFiles(directory).keep(backupKey, of: member)
  }

  /// Returns the digests of the whole files of settings that this node has.
  package func settingFiles() async throws -> [String] {
    try await LocalMachine.names(in: directory.settingFiles).filter {
      Digest($0).flatMap(SettingsInstaller(agent).files.read) != nil
    }
  }
}
