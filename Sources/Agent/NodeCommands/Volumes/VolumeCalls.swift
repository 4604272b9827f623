import AgentAPI
import Components
import Membership
import NodeFiles
import NodeRuntime
import Platform
import Projections
import Volumes

/// What a control-plane node asks of the nodes that have volumes.
struct VolumeCalls: NodeOperation {
  /// How long a node may be silent during a job, as while its agent restarts.
  private static let silenceLimit = Duration.seconds(30)

  let agent: RunningNode

  init(_ agent: RunningNode) { self.agent = agent }

  func perform(_ request: VolumeRequest, on member: Member) async throws -> String {
    if member.id == file.nodeID { return try VolumeFolders(directory).perform(request, at: .now) }
    return try await call(API.volume(request), at: member, timeout: .seconds(5))
  }

  /// - Parameter volume: the only one to measure; nil for all, and the trash.
  func inventory(of volume: String?, on member: Member) async throws -> VolumeInventory {
    if member.id == file.nodeID {
      return try await VolumeFolders(directory).inventory(of: volume, at: .now)
    }
    guard let volume else {
      return try await call(API.volumeInventory, at: member, timeout: .seconds(8))
    }
    let route = API.volumeInventory.query("volume=\(percentEncoded(volume))")
    return try await call(route, at: member, timeout: .seconds(620))
  }

  /// Has a node do a job, and returns when that has ended.
  /// - Throws: if the node stops answering.
  func finish(_ job: VolumeJob, on member: Member, in cluster: Cluster) async throws
    -> VolumeJobResult
  {
    var request = JobRequest(job, access: nil)
    do {
      let names = Self.repositories(for: job, in: cluster)
      if !names.isEmpty { request.access = try await access(to: names, in: cluster.setup) }
    } catch {
      return VolumeJobResult(problem: "\(error)")
    }
    var silence = Deadline(after: Self.silenceLimit)
    while true {
      do {
        let result =
          member.id == file.nodeID
          ? try await VolumeWork(agent).take(request)
          : try await call(API.volumeJob(request), at: member, timeout: .seconds(15))
        if let result { return result }
        silence = Deadline(after: Self.silenceLimit)
      } catch  where error.exitStatus.mayPass {
        guard !silence.hasPassed else { throw Failure("\(member.name) does not answer: \(error)") }
        try await Task.sleep(for: .seconds(1))
      }
      try Task.checkCancellation()
    }
  }

  private static func repositories(for job: VolumeJob, in cluster: Cluster) -> [String] {
    switch job {
    case .saveVolumes(_, let volumes): volumes.map(\.name)
    case .saveCluster: [SavedData.cluster]
    case .receive(let volume, _):
      cluster.setup.volumes.transfers[volume]?.value.isRestore == true ? [volume] : []
    case .retire: []
    }
  }

  /// Returns the secrets for some repositories.
  func access(to names: [String], in setup: KubernetesSetup) async throws -> TargetAccess {
    guard let target = setup[\.backupTarget] else {
      throw Failure(
        "the cluster has no target for backups. Name one: muster set backup.to=TARGET", .refused)
    }
    let configuring = Configuring(agent)
    let digests = [setup[\.backupKey], setup[\.backupCredentials]].compactMap(\.self)
    try await configuring.fetch(Set(digests), in: agent.controlPlane("reach backups").cluster())
    guard let key = setup[\.backupKey].flatMap(configuring.files.read).flatMap(BackupKey.init)
    else {
      throw Failure("backup.to needs backup.key, a file with 64 random hex digits", .refused)
    }
    let credentials = try setup[\.backupCredentials].flatMap(configuring.files.read).map {
      try BucketCredentials(parsing: String(decoding: $0, as: UTF8.self))
    }
    guard !target.isBucket || credentials != nil else {
      throw Failure("a bucket also needs backup.credentials, \(BucketCredentials.form)", .usage)
    }
    return key.access(to: target, credentials: credentials, for: names)
  }

  /// Opens a repository on this node.
  func repository(of name: String, in setup: KubernetesSetup) async throws -> ResticRepository {
    let access = try await access(to: [name], in: setup)
    let program = try await ResticSupply(agent).program()
    var repository = try ResticRepository(name, with: access, program: program, in: directory)
    repository.hasCache = false
    return repository
  }
}
