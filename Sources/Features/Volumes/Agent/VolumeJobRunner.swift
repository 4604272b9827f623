import FeatureKit
import Kubernetes
import Logging
import Membership
import NIOCore
import NodeKit
import Platform
import Projections
import Rules

/// This node's part in backups and transfers. The leader only says when to look: whether a
/// directory is sent, replaced or retired follows from a confirmed log, so a deposed leader can
/// cause none.
struct VolumeJobRunner: FeatureOperation {
  let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  private var directories: VolumeDirectories { VolumeDirectories(directory) }

  /// Starts a job unless it has begun, and waits some seconds for its end; nil while it runs.
  func take(_ request: JobRequest) async throws -> VolumeJobResult? {
    let job = job(for: request.job)
    let result = try await agent.jobs.result(of: job, waiting: .seconds(5)) {
      do { return try await run(request) } catch { return VolumeJobResult(problem: "\(error)") }
    }
    switch request.job {
    case .retire, .transfer(_, _, .installing, _):
      // These are repeated until they succeed, and a retired directory may be back.
      if result != nil { agent.jobs.forget(job) }
      if let problem = result?.problem { throw Failure(problem) }
    default: break
    }
    return result
  }

  /// One runs at a time for each group of volumes, and for the cluster.
  private func job(for job: VolumeJob) -> Job {
    switch job {
    case .saveVolumes(let round, let volumes):
      Job("save \(volumes.map(\.name))", in: file.cluster, index: round)
    case .transfer(let volumes, _, _, let step):
      Job("transfer \(volumes)", in: file.cluster, index: step)
    case .saveCluster(let round): Job("cluster", in: file.cluster, index: round)
    case .retire(let volume, let index): Job(volume, in: file.cluster, index: index)
    }
  }

  func run(_ request: JobRequest) async throws -> VolumeJobResult {
    let receiving = VolumeReceiver(agent: agent) { try await opener(for: request)($0) }
    switch request.job {
    case .saveVolumes(_, let volumes):
      var saver = try await VolumeSaver(
        directories, of: file.cluster, context(of: request), repository: opener(for: request)
      )
      if let limit = await longestPause(for: volumes.map(\.claim)) { saver.limitPause(to: limit) }
      return await saver.save(volumes)
    case .saveCluster:
      let repository = try await opener(for: request)(SavedData.cluster)
      let key = request.access?.passwords[SavedData.cluster] ?? ""
      return await ClusterSnapshot(in: repository, of: directory).save(
        of: file.cluster, key: key, try context(of: request))
    case .transfer(let volumes, let group, let stage, _):
      try await receiving.take(stage, of: volumes, in: group)
    case .retire(let volume, _): try await retire(volume)
    }
    return VolumeJobResult()
  }

  /// Returns what the liveness probes of some claims' pods allow; nil if that is not known.
  private func longestPause(for claims: [String]) async -> Duration? {
    let namespaces = Set(claims.map { String($0.prefix { $0 != "/" }) })
    let query = ObjectQuery<ProbedPod>(
      namespace: namespaces.count == 1 ? namespaces.joined() : "",
      fields: ["spec.nodeName": settings.name])
    do {
      let pods = try await TimeLimit.require(.seconds(10), of: "the API server") {
        try await agent.kubernetesAsKubelet.list(query)
      }
      return pods.compactMap { $0.longestPause(for: claims) }.min()
    } catch {
      logger.notice("a backup does not know the liveness probes of its pods: \(error)")
      return nil
    }
  }

  private func context(of request: JobRequest) throws -> BackupJobContext {
    guard let context = request.terms else { throw Failure("the request names no round") }
    return context
  }

  private func opener(for request: JobRequest) async throws
    -> @Sendable (String) throws -> ResticRepository
  {
    guard let access = request.access else { throw Failure("the request names no target") }
    let program = try await ToolDistributor(agent).program(.restic)
    return { try ResticRepository($0, with: access, program: program, in: directory) }
  }

  private func retire(_ volume: String) async throws {
    guard try await directories.has(volume) else { return }
    try await VolumeSender(agent).requireUnmounted(volume)
    let place = try await agent.place(of: volume)
    guard let home = place.node, home != settings.name, place.way == nil else { return }
    let isReplaced = place.isReplaced == true
    try await directories.discard(volume, because: isReplaced ? .replaced : .moved, at: .now)
    let remark = isReplaced ? ". It has the writes that the restored backup lacks" : ""
    logger.notice(
      "the volume \(volume) is on \(home), so its directory here went to the trash\(remark)")
  }
}

extension NodeAccess {
  /// Returns what a confirmed log says about a volume.
  func place(of volume: String) async throws -> VolumeLocation {
    try await askControlPlane(API.volumePlace.with(.volume, volume)) {
      var place = VolumeLocation(
        of: volume, in: try await confirmed(to: "look a volume up").cluster)
      let rows = await VolumeQueries(self).known?.volumes
      place.isOptedOut = rows?.first { $0.volume == volume }?.isOptedOut
      return place
    }
  }
}
