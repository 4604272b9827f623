package import AgentAPI
import Certificates
import Logging
package import Membership
import NIOCore
import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform
package import Projections
import Volumes

/// This node's part in backups and transfers. The leader only says when to look: whether a folder
/// is sent, replaced or retired follows from a confirmed log, so a deposed leader can cause none.
package struct VolumeWork: NodeOperation {
  /// The code of the answer that pods still have the volume mounted.
  private static let busy = "volume-busy"
  private static let lookInterval = Duration.seconds(3)
  private static let longest = Duration.seconds(86_400)

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  private var folders: VolumeFolders { VolumeFolders(directory) }

  /// Starts a job unless it has begun, and waits some seconds for its end; nil while it runs.
  package func take(_ request: JobRequest) async throws -> VolumeJobResult? {
    let result = try await agent.volumeJobs.result(
      of: request.job, in: file.cluster, among: agent.tasks, waiting: .seconds(5)
    ) {
      do { return try await run(request) } catch { return VolumeJobResult(problem: "\(error)") }
    }
    guard case .retire = request.job, let result else { return result }
    // The folder may be back, or free, when the leader asks again.
    agent.volumeJobs.forget(request.job)
    if let problem = result.problem { throw Failure(problem) }
    return result
  }

  private func run(_ request: JobRequest) async throws -> VolumeJobResult {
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
  package func place(of volume: String) async throws -> VolumePlace {
    guard case .worker(let worker) = mode else {
      let cluster = try await Configuring(agent).confirmed(to: "look a volume up").cluster
      return VolumePlace(of: volume, in: cluster)
    }
    return try await worker.ask(API.volumePlace.query("volume=\(percentEncoded(volume))"))
  }

  /// Returns the transfer if it is under way, and for this node. It waits for a leader.
  private func way(of volume: String, _ index: UInt64) async throws -> VolumePlace.Way {
    while true {
      do {
        guard let way = try await place(of: volume).way, way.index == index,
          Digest(way.receiver)?.bytes == identity.keyDigest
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
      guard try folders.has(volume) else { throw Failure("\(settings.name) lacks its folder") }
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
          try await client.call(API.volumeDigest.query(query), at: source, timeout: Self.longest)
        }
      }, confirm: confirm)
  }

  private func pull(_ route: API.Get<[UInt8]>, from source: NodeAddress, into tar: TarPipe)
    async throws
  {
    var part: [UInt8] = []
    try await client.stream(route, from: source, silence: .seconds(120)) { bytes in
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
  package func requireSendable(_ volume: String, to key: Digest) async throws {
    let place: VolumePlace
    do { place = try await self.place(of: volume) } catch  where error.exitStatus.mayPass {
      throw APIError("no leader answers", code: Self.busy, .timedOut)
    }
    guard let way = place.way, way.receiver == key.description,
      way.source?.node?.key.bytes == identity.keyDigest
    else { throw APIError.forbidden }
    guard try folders.has(volume) else { throw Failure("\(settings.name) lacks its folder") }
    try await requireUnmounted(volume)
  }

  private func requireUnmounted(_ volume: String) async throws {
    let deadline = Deadline(after: .seconds(5))
    while !PodPause().users(of: volume).isEmpty {
      guard !deadline.hasPassed else {
        throw APIError("a pod on \(settings.name) still has it mounted", code: Self.busy, .timedOut)
      }
      try await Task.sleep(for: .milliseconds(50))
    }
  }

  private func retire(_ volume: String) async throws {
    guard try folders.has(volume) else { return }
    try await requireUnmounted(volume)
    let place = try await place(of: volume)
    guard let home = place.node, home != settings.name, place.way == nil else { return }
    try folders.discard(volume, because: .moved, at: .now)
    logger.notice("the volume \(volume) is on \(home), so its folder here went to the trash")
  }
}
