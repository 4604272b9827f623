import AgentAPI
import Logging
import Membership
import NIOCore
import NodeFiles
import NodeKit
import NodeOptions
import Platform
import Projections
import Volumes

/// This node's part in backups and transfers. The leader only says when to look: whether a folder
/// is sent, replaced or retired follows from a confirmed log, so a deposed leader can cause none.
struct VolumeWork: FeatureOperation {
  /// The code of the answer that pods still have the volume mounted.
  private static let busy = "volume-busy"
  private static let lookInterval = Duration.seconds(3)
  private static let longest = Duration.seconds(86_400)

  let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  private var folders: VolumeFolders { VolumeFolders(directory) }

  /// Starts a job unless it has begun, and waits some seconds for its end; nil while it runs.
  func take(_ request: JobRequest) async throws -> VolumeJobResult? {
    let job = job(for: request.job)
    let result = try await agent.jobs.result(of: job, waiting: .seconds(5)) {
      do { return try await run(request) } catch { return VolumeJobResult(problem: "\(error)") }
    }
    guard case .retire = request.job, let result else { return result }
    // The folder may be back, or free, when the leader asks again.
    agent.jobs.forget(job)
    if let problem = result.problem { throw Failure(problem) }
    return result
  }

  /// One runs at a time for each volume, and for each part of a round.
  private func job(for job: VolumeJob) -> Job {
    switch job {
    case .saveVolumes(let round, _): Job("volumes", in: file.cluster, index: round)
    case .saveCluster(let round): Job("cluster", in: file.cluster, index: round)
    case .receive(let volume, let index), .retire(let volume, let index):
      Job(volume, in: file.cluster, index: index)
    }
  }

  func run(_ request: JobRequest) async throws -> VolumeJobResult {
    switch request.job {
    case .saveVolumes(_, let volumes):
      let saver = VolumeSaver(folders, of: file.cluster, repository: try await opener(for: request))
      return await saver.save(volumes)
    case .saveCluster:
      let repository = try await opener(for: request)(SavedData.cluster)
      let snapshot = ClusterSnapshot(in: repository, of: directory)
      var result = VolumeJobResult()
      do {
        let key = request.access?.passwords[SavedData.cluster] ?? ""
        result.saved = [try await snapshot.save(of: file.cluster, key: key)]
      } catch  where error.exitStatus != .unreachable {
        // The target may be full.
        result.problem = "\(error)"
      }
      do { try await snapshot.thinOut(of: file.cluster) } catch {
        result.problem = result.problem ?? "\(error)"
      }
      return result
    case .receive(let volume, let index):
      do {
        try await whileWanted(volume, index) { try await receive(volume, index, request) }
      } catch {
        throw Failure("\(settings.name) did not get it (\(error))")
      }
    case .retire(let volume, _): try await retire(volume)
    }
    return VolumeJobResult()
  }

  private func opener(for request: JobRequest) async throws
    -> @Sendable (String) throws -> ResticRepository
  {
    guard let access = request.access else { throw Failure("the request names no target") }
    let program = try await ResticSupply(agent).program()
    return { try ResticRepository($0, with: access, program: program, in: directory) }
  }

  // MARK: What the log says

  /// Asks a control-plane node, and waits through an election.
  func place(of volume: String) async throws -> VolumePlace {
    try await agent.askControlPlane(API.volumePlace.query("volume=\(percentEncoded(volume))")) {
      VolumePlace(of: volume, in: try await agent.confirmed(to: "look a volume up").cluster)
    }
  }

  /// Returns the transfer if it is under way, and for this node. It waits for a leader.
  private func way(of volume: String, _ index: UInt64) async throws -> VolumePlace.Way {
    while true {
      do {
        guard let way = try await place(of: volume).way, way.index == index,
          way.receiver == agent.key?.description
        else { throw Failure("the transfer has ended") }
        return way
      } catch  where error.exitStatus.mayPass {
        try await Task.sleep(for: .seconds(1))
      }
    }
  }

  /// Runs `work`, and cancels it once the transfer has ended in another way.
  private func whileWanted(
    _ volume: String, _ index: UInt64, _ work: @escaping @Sendable () async throws -> Void
  ) async throws {
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask(operation: work)
      tasks.addTask {
        while true {
          try await Task.sleep(for: Self.lookInterval)
          _ = try await way(of: volume, index)
        }
      }
      try await tasks.next()
    }
  }

  // MARK: The node that gets a volume

  private func receive(_ volume: String, _ index: UInt64, _ request: JobRequest) async throws {
    let way = try await way(of: volume, index)
    func confirm() async throws {
      try await whileBusy { try await requireUnmounted(volume) }
      _ = try await self.way(of: volume, index)
    }
    if let snapshot = way.snapshot {
      let repository = try await opener(for: request)(volume)
      guard try await repository.exists() else { throw Failure("the target has no backup of it") }
      return try await folders.restore(
        volume, from: repository, snapshot: snapshot, confirm: confirm)
    }
    guard let source = way.source?.node?.preferring(settings.peers) else {
      guard try await folders.has(volume) else {
        throw Failure("\(settings.name) lacks its folder")
      }
      return
    }
    let query = "volume=\(percentEncoded(volume))"
    try await folders.receive(
      volume,
      archive: { tar in
        try await whileBusy {
          try await pull(API.volumeContent.query(query), from: source, into: tar)
        }
      },
      digest: {
        try await whileBusy {
          try await agent.call(API.volumeDigest.query(query), at: source, timeout: Self.longest)
        }
      }, confirm: confirm)
  }

  private func pull(_ route: API.Get<[UInt8]>, from source: NodeAddress, into tar: TarPipe)
    async throws
  {
    var part: [UInt8] = []
    try await agent.caller.stream(route, from: source, silence: .seconds(120)) { bytes in
      part.reserveCapacity(TarPipe.partSize)
      part.append(contentsOf: bytes.readableBytesView)
      if part.count >= TarPipe.partSize / 2 { try await tar.write(exchange(&part, with: [])) }
    }
    try await tar.write(part)
  }

  private func whileBusy<Value>(_ work: () async throws -> Value) async throws -> Value {
    while true {
      do { return try await work() } catch let error as APIError where error.code == Self.busy {
        try await Task.sleep(for: .milliseconds(100))
      }
    }
  }

  // MARK: The node that has it

  /// Throws unless the owner of a key may read a volume now: it is moving there, and no pod has it.
  func requireSendable(_ volume: String, to key: Digest) async throws {
    let place: VolumePlace
    do { place = try await self.place(of: volume) } catch  where error.exitStatus.mayPass {
      throw APIError("no leader answers", code: Self.busy, .timedOut)
    }
    guard let way = place.way, way.receiver == key.description,
      let source = way.source?.node, source.key == agent.key
    else { throw APIError.forbidden }
    guard try await folders.has(volume) else { throw Failure("\(settings.name) lacks its folder") }
    try await requireUnmounted(volume)
  }

  private func requireUnmounted(_ volume: String) async throws {
    let deadline = Deadline(after: .seconds(5))
    while try await !PodPause().users(of: volume).isEmpty {
      guard !deadline.hasPassed else {
        throw APIError("a pod on \(settings.name) still has it mounted", code: Self.busy, .timedOut)
      }
      try await Task.sleep(for: .milliseconds(50))
    }
  }

  private func retire(_ volume: String) async throws {
    guard try await folders.has(volume) else { return }
    try await requireUnmounted(volume)
    let place = try await place(of: volume)
    guard let home = place.node, home != settings.name, place.way == nil else { return }
    try await folders.discard(volume, because: .moved, at: .now)
    logger.notice("the volume \(volume) is on \(home), so its folder here went to the trash")
  }
}
