import Basics
package import FeatureKit
import Kubernetes
import Logging
package import Membership
import NodeKit
import Platform
package import Projections
import Rules

/// What a control-plane node asks of the nodes that have volumes.
package struct VolumeCalls: FeatureOperation {
  /// How long a node may be silent during a job, as while its agent restarts.
  private static let silenceLimit = Duration.seconds(30)
  /// After this time, volumes count as changed.
  private static let comparisonLimit = Duration.seconds(10)

  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  /// Has a node act on a volume's directory, and returns its path; empty if there is none.
  func perform(_ request: VolumeRequest, on member: Member) async throws -> String {
    let path = try await agent.call(API.volume(request), at: member, timeout: .seconds(5)) {
      try await VolumeDirectories(directory).perform(request, at: .now)
    }
    if request.action == .make { try Self.check(path, endsIn: request.name, from: member.name) }
    return path
  }

  /// Has a node look for a volume's directory, and returns its path; empty if there is none.
  package func find(_ volume: String, on member: Member, takesFromTrash: Bool) async throws
    -> String
  {
    try await perform(VolumeRequest(takesFromTrash ? .find : .look, volume), on: member)
  }

  /// Returns whether some volumes are known to have had no writes since their backups.
  func compare(_ comparison: VolumeComparison, on member: Member) async throws -> Bool {
    try await TimeLimit.require(Self.comparisonLimit, of: member.name) {
      let route = API.areVolumesUnchanged(comparison)
      return try await agent.call(route, at: member, timeout: Self.comparisonLimit) {
        try await PersistentCopies(VolumeDirectories(directory)).areUnchanged(
          comparison.volumes, since: comparison.round)
      }
    }
  }

  /// A node's path goes into a volume's object. After a move, a pod mounts it on another node.
  static func check(_ path: String, endsIn volume: String? = nil, from node: String) throws {
    let parts = path.unicodeScalars.split(separator: "/").map(String.init)
    guard path.unicodeScalars.first == "/", path.utf8.count < 4096, isPrintable(path),
      volume == nil || parts.last == volume
    else {
      throw Failure(
        "\(node) names a wrong directory for volumes: \(escapedForDisplay(path, upTo: 200))",
        .refused)
    }
  }

  /// - Parameter volume: the only one to measure; nil for all, and the trash.
  func inventory(of volume: String?, on member: Member) async throws -> VolumeInventory {
    let route = volume.map { API.volumeInventory.with(.volume, $0) }
    let timeout = Duration.seconds([nil, VolumeInventory.onlyNames].contains(volume) ? 8 : 620)
    let inventory = try await agent.call(route ?? API.volumeInventory, at: member, timeout: timeout)
    {
      try await VolumeDirectories(directory).inventory(of: volume, at: .now)
    }
    try Self.check(inventory.folder, from: member.name)
    return inventory
  }

  /// Has a node do a job, and returns when that has ended.
  /// - Throws: if the node stops answering.
  package func finish(_ job: VolumeJob, on member: Member, in cluster: Cluster) async throws
    -> VolumeJobResult
  {
    var request = JobRequest(job, access: nil)
    let names = Self.repositories(for: job, in: cluster)
    do {
      if !names.isEmpty { request.access = try await access(to: names, in: cluster.setup) }
    } catch {
      return VolumeJobResult(problem: "\(error)")
    }
    let shapes = await shapes(for: job)
    var silence = Deadline(after: Self.silenceLimit)
    while true {
      switch job {
      case .saveVolumes(let round, _), .saveCluster(let round):
        request.terms = BackupJobContext(for: names, round: round, in: cluster, at: .now)
        request.terms?.shapes = shapes
      case .transfer, .retire: break
      }
      do {
        let result = try await agent.call(API.volumeJob(request), at: member, timeout: .seconds(15))
        { try await VolumeJobRunner(agent).take(request) }
        if let result { return result }
        silence = Deadline(after: Self.silenceLimit)
      } catch  where error.exitStatus.mayPass {
        guard !silence.hasPassed else { throw Failure("\(member.name) does not answer: \(error)") }
        try await Task.sleep(for: .seconds(1))
      }
      try Task.checkCancellation()
    }
  }

  /// Returns the shapes of the claims that a job saves. The data is worth saving without them.
  private func shapes(for job: VolumeJob) async -> [String: ClaimShape] {
    guard case .saveVolumes(_, let volumes) = job else { return [:] }
    var shapes: [String: ClaimShape] = [:]
    for volume in volumes {
      do {
        shapes[volume.name] = try await TimeLimit.require(.seconds(10), of: "the API server") {
          try await shape(of: volume.name)
        }
      } catch {
        logger.notice("the backup of \(volume.claim) does not describe its PVC: \(error)")
      }
    }
    return shapes
  }

  private func shape(of name: String) async throws -> ClaimShape {
    let client = agent.kubernetes
    guard let volume = try await client.get(PersistentVolume.self, named: name) else {
      throw Failure("its volume is deleted")
    }
    let owner = volume.spec.claimRef
    return ClaimShape(
      of: try await client.get(PersistentVolumeClaim.self, named: owner.name, in: owner.namespace),
      volume)
  }

  private static func repositories(for job: VolumeJob, in cluster: Cluster) -> [String] {
    switch job {
    case .saveVolumes(_, let volumes): volumes.map(\.name)
    case .saveCluster: [SavedData.cluster]
    case .transfer(let volumes, _, .copying, _):
      volumes.compactMap { cluster.setup.volumes.transfers[$0]?.value }.filter(\.isRestore).map {
        $0.original ?? $0.volume
      }
    case .transfer, .retire: []
    }
  }

  /// Returns the secrets for some repositories.
  func access(to names: [String], in setup: KubernetesSetup) async throws -> TargetAccess {
    guard let target = setup[\.backupTarget] else {
      throw Failure(
        "the cluster has no target for backups. Name one: muster set backup.to=TARGET", .refused)
    }
    guard let digest = setup[\.backupKey], let key = BackupKey(try await agent.settingFile(digest))
    else {
      throw Failure("backup.to needs backup.key, a file with 64 random hex digits", .refused)
    }
    var credentials: BucketCredentials?
    if let digest = setup[\.backupCredentials] {
      credentials = try BucketCredentials(stored: await agent.settingFile(digest))
    }
    guard !target.isBucket || credentials != nil else {
      throw Failure("a bucket also needs backup.credentials, \(BucketCredentials.form)", .usage)
    }
    return key.access(to: target, credentials: credentials, for: names)
  }

  /// Opens a repository on this node.
  func repository(of name: String, in setup: KubernetesSetup) async throws -> ResticRepository {
    let access = try await access(to: [name], in: setup)
    let program = try await ToolDistributor(agent).program(.restic)
    var repository = try ResticRepository(name, with: access, program: program, in: directory)
    repository.hasCache = false
    return repository
  }
}
