package import FeatureKit
import Membership
import NodeKit
import Platform
import Projections
package import Rules

extension Storage {
  package func run(_ errand: any Errand, on log: any ClusterLog) async throws -> (any Sendable)? {
    guard let errand = errand as? VolumeErrand else { return nil }
    return try await answer(errand, in: await log.cluster())
  }

  private func answer(_ errand: VolumeErrand, in cluster: Cluster) async throws
    -> VolumeErrand.Answer
  {
    let calls = VolumeCalls(agent)

    func member(_ id: NodeID) throws -> Member {
      guard let member = cluster.node(id) else { throw Failure("it is no member any more") }
      return member
    }
    func perform(_ request: VolumeRequest, on id: NodeID) async throws -> VolumeErrand.Answer {
      let path = try await calls.perform(request, on: member(id))
      return path.isEmpty ? .noDirectory : .directory(path: path)
    }

    return switch errand {
    case .makeDirectory(let volume, let id): try await perform(VolumeRequest(.make, volume), on: id)
    case .findDirectory(let volume, let id): try await perform(VolumeRequest(.find, volume), on: id)
    case .trashDirectory(let volume, let id):
      try await perform(VolumeRequest(.trash, volume), on: id)
    case .compare(let volumes, let round, let id):
      .isUnchanged(
        try await calls.compare(VolumeComparison(of: volumes, with: round), on: member(id)))
    case .volumeJob(let job, let id):
      .jobEnded(try await finish(job, on: member(id), in: cluster))
    }
  }

  /// The cluster's backup counts only after the checks that wait for it. So the log knows that they
  /// are done, and a new leader repeats those that are not.
  private func finish(_ job: VolumeJob, on member: Member, in cluster: Cluster) async throws
    -> VolumeJobResult
  {
    var result = try await VolumeCalls(agent).finish(job, on: member, in: cluster)
    guard case .saveCluster = job, !result.saved.isEmpty else { return result }
    let findings = try await FullCheck(agent: agent, cluster: cluster).runAfterFailedReads()
    result.saved[0].addCheck(findings: findings)
    return result
  }
}
