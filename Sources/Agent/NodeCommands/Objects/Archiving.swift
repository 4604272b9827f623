package import AgentAPI
package import Datastore
import Logging
package import Membership
import NIOPosix
import NodeFiles
import NodeOptions
package import NodeRuntime
package import ObjectArchive
import Platform

/// The node, as the service sees it that keeps the archive of objects.
package protocol ArchiveHost: Sendable {
  /// Returns the applied state of the datastore; nil while there is none.
  func snapshot() async throws -> Store?
  /// Returns one that has all writes which were answered before the call.
  func confirmedSnapshot() async throws -> Store
  func appliedTimes() async throws -> AppliedTimes
  /// Asks all control-plane nodes, this one included.
  func witnesses(of inquiries: [Inquiry], in cluster: Cluster) async -> [Witness]
  /// Returns the files of a peer that reach beyond a revision.
  func files(of peer: Member, after: Revision) async throws -> Catalog
  func blocks(_ request: BlockRequest, from peer: Member) async throws -> [UInt8]
}

/// Answers commands and peers about the archive of objects.
package struct Archiving: NodeOperation, ArchiveHost {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  private var datastore: DatastoreMember {
    get throws { try agent.controlPlane("read the history of objects").datastore }
  }

  // MARK: For the service

  package func snapshot() async throws -> Store? { try await datastore.snapshot() }
  package func confirmedSnapshot() async throws -> Store { try await datastore.confirmedSnapshot() }
  package func appliedTimes() async throws -> AppliedTimes { try await datastore.appliedTimes() }

  package func witnesses(of inquiries: [Inquiry], in cluster: Cluster) async -> [Witness] {
    await withTaskGroup(of: Witness.self) { calls in
      for member in cluster.controlPlane where member.id == file.nodeID || !member.isSuspected {
        calls.addTask {
          do {
            let answer =
              member.id == file.nodeID
              ? try await testify(inquiries)
              : try await call(API.testify(inquiries), at: member, timeout: .seconds(2))
            return Witness(answer, at: .now)
          } catch {
            logger.debug("\(member.name) says nothing about the last changes: \(error)")
            return Witness(nil, at: .now)
          }
        }
      }
      return await calls.reduce(into: []) { $0.append($1) }
    }
  }

  package func files(of peer: Member, after: Revision) async throws -> Catalog {
    Catalog(
      try await call(API.archiveFiles.query("after=\(after)"), at: peer, timeout: .seconds(2)))
  }

  package func blocks(_ request: BlockRequest, from peer: Member) async throws -> [UInt8] {
    try await call(API.archiveBlocks(request), at: peer, timeout: .seconds(20))
  }

  // MARK: For peers

  package func testify(_ inquiries: [Inquiry]) async throws -> [Testimony] {
    let times = try await appliedTimes()
    let wall = Timestamp.now
    let start = MonotonicClock.now()
    let applied = inquiries.map { times.time(of: $0.revision) }
    func moment(_ time: UInt64) -> Timestamp {
      Timestamp(milliseconds: wall.milliseconds - Int64(start - min(start, time)) / 1_000_000)
    }
    let log = directory.auditLog
    let moments = zip(inquiries, applied).filter { !$0.0.key.isEmpty }.compactMap(\.1).map(moment)
    let trail = try await NIOThreadPool.singleton.runIfActive { () -> AuditTrail? in
      guard let first = moments.min(), let last = moments.max() else { return nil }
      return try AuditTrail(file: log, during: first...last)
    }
    let undone = agent.archive.undone.value
    let users = zip(inquiries, applied).map { inquiry, time -> [String] in
      if let actor = undone[inquiry.revision] { return [actor] }
      return time.flatMap { trail?.users(behind: inquiry, at: moment($0)) } ?? []
    }
    let now = MonotonicClock.now()
    return zip(applied, users).map { time, users in
      Testimony(age: time.map { Int64(now - min(now, $0)) / 1000 }, users: users)
    }
  }

  package func blocks(_ request: BlockRequest) async throws -> [UInt8] {
    guard let reader = agent.archive.reader.value,
      let segment = reader.catalog.segments.first(where: { $0.name == request.segment.name })
    else { throw Failure("it has no such file any more", .timedOut) }
    do {
      return try await NIOThreadPool.singleton.runIfActive {
        try reader.bytes(of: segment, after: request.after, skipping: max(0, request.skipped))
      }
    } catch let damage as DamagedArchive {
      agent.archive.suspects.withLock { _ = $0.insert(segment.name) }
      throw Failure("\(damage)", .damaged)
    }
  }

  // MARK: For commands

  /// Has the archive brought up to date.
  /// - Parameter damaged: the name of a file that cannot be read.
  package func update(damaged: String? = nil) async throws -> ArchiveReport {
    _ = try datastore
    let desk = agent.archive
    if let damaged { desk.suspects.withLock { _ = $0.insert(damaged) } }
    desk.requests.raise()
    let request = desk.requests.version
    let isServed = try await desk.served.wait(until: Deadline(after: .seconds(8))) {
      desk.served.version >= request
    }
    var report = isServed ? desk.report.value : ArchiveReport()
    report.segments = desk.reader.value?.catalog.segments
    if !isServed {
      report.problem = "the archive is busy, or the cluster has no leader. See: muster status"
    }
    return report
  }

  /// Carries out `muster history forget`.
  package func forget(_ key: String, actor: String, _ report: ProgressHandler) async throws {
    let configuring = Configuring(agent)
    let revision = try await confirmedSnapshot().revision
    try await configuring.append(.archive(.forgotten(key: key, through: revision)), actor: actor)
    let cluster = try await configuring.confirmed(to: "forget values").cluster
    var late: [String] = []
    for member in cluster.controlPlane {
      do {
        let answer =
          member.id == file.nodeID
          ? try await update()
          : try await call(API.updateArchive, at: member, timeout: .seconds(10))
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
