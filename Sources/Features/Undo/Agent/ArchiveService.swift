import Basics
import Datastore
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform

/// Answers commands and peers about the archive of objects.
struct ArchiveService: FeatureOperation {
  let agent: any NodeAccess
  let shared: ArchiveExchange

  private var datastore: any DatastoreAccess {
    get throws { try agent.controlPlane("read the history of objects").objects }
  }

  // MARK: For the keeper

  /// Asks all control-plane nodes, this one included.
  func evidence(of queries: [AuthorQuery], in cluster: Cluster) async -> [NodeEvidence] {
    await withTaskGroup(of: NodeEvidence.self) { calls in
      for member in cluster.controlPlane where member.id == file.nodeID || !member.isSuspected {
        calls.addTask {
          do {
            let answer = try await agent.call(
              API.testify(queries), at: member, timeout: .seconds(2)
            ) { try await authorEvidence(queries) }
            return NodeEvidence(answer, at: .now)
          } catch {
            logger.debug("\(member.name) says nothing about the last changes: \(error)")
            return NodeEvidence(nil, at: .now)
          }
        }
      }
      return await calls.reduce(into: []) { $0.append($1) }
    }
  }

  /// Returns the files of a peer that reach beyond a revision.
  func files(of peer: Member, after: Revision) async throws -> Catalog {
    Catalog(
      try await agent.call(
        API.archiveFiles.with(.after, after), at: NodeAddress(peer), timeout: .seconds(2)))
  }

  func blocks(_ request: BlockRequest, from peer: Member) async throws -> [UInt8] {
    try await agent.call(API.archiveBlocks(request), at: NodeAddress(peer), timeout: .seconds(20))
  }

  // MARK: For peers

  func authorEvidence(_ queries: [AuthorQuery]) async throws -> [AuthorEvidence] {
    let times = try await datastore.appliedTimes()
    let wall = Timestamp.now
    let start = MonotonicClock.now()
    let applied = queries.map { times.time(of: $0.revision) }
    func moment(_ time: Instant) -> Timestamp { wall - start.elapsed(since: time) }
    let log = directory.auditLog
    let moments = zip(queries, applied).filter { !$0.0.key.isEmpty }.compactMap(\.1).map(moment)
    let trail = try await LocalMachine.read(log) { _ -> AuditTrail? in
      guard let first = moments.min(), let last = moments.max() else { return nil }
      return try AuditTrail(file: log, during: first...last)
    }
    let undone = shared.undone.value
    let users = zip(queries, applied).map { authorQuery, time -> [String] in
      if let actor = undone[authorQuery.revision] { return [actor] }
      return time.flatMap { trail?.users(behind: authorQuery, at: moment($0)) } ?? []
    }
    let now = MonotonicClock.now()
    return zip(applied, users).map { time, users in
      AuthorEvidence(age: time.map { now.elapsed(since: $0).wholeNanoseconds / 1000 }, users: users)
    }
  }

  func blocks(_ request: BlockRequest) async throws -> [UInt8] {
    guard let reader = shared.reader.value,
      let segment = reader.catalog.segments.first(where: { $0.name == request.segment.name })
    else { throw Failure("it has no such file any more", .timedOut) }
    do {
      return try await LocalMachine.read(reader.directory) { _ in
        try reader.bytes(of: segment, after: request.after, skipping: max(0, request.skipped))
      }
    } catch let damage as DamagedArchive {
      shared.suspects.withLock { _ = $0.insert(segment.name) }
      throw Failure("\(damage)", .damaged)
    }
  }

  // MARK: For commands

  /// Has the archive brought up to date.
  /// - Parameter damaged: the name of a file that cannot be read.
  func update(damaged: String? = nil) async throws -> ArchiveReport {
    _ = try datastore
    if let damaged { shared.suspects.withLock { _ = $0.insert(damaged) } }
    shared.requests.raise()
    let request = shared.requests.version
    let isServed = try await shared.served.wait(until: Deadline(after: .seconds(8))) {
      shared.served.version >= request
    }
    var report = isServed ? shared.report.value : ArchiveReport()
    report.segments = shared.reader.value?.catalog.segments
    if !isServed {
      report.problem = "the archive is busy, or the cluster has no leader. See: muster status"
    }
    return report
  }

  /// Carries out `muster history forget`.
  func forget(_ key: String, actor: String, _ report: ProgressHandler) async throws {
    let revision = try await datastore.confirmedSnapshot().revision
    try await agent.append(
      .archive(.forgotten(key: ObjectKey(key).recorded, through: revision)), actor: actor)
    let cluster = try await agent.confirmed(to: "forget values").cluster
    var late: [String] = []
    for member in cluster.controlPlane {
      do {
        let answer = try await agent.call(API.updateArchive, at: member, timeout: .seconds(10)) {
          try await update()
        }
        if !answer.hasForgotten { late.append(member.name) }
      } catch {
        report(ProgressLine(progress: "\(member.name) does not answer: \(error)"))
        late.append(member.name)
      }
    }
    guard late.isEmpty else {
      throw Failure(
        "the values are still on \(shortList(late)). A node removes them as soon as it runs and "
          + "is in contact; to check that, repeat the command", .incomplete)
    }
  }
}
