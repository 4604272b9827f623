import Basics
package import FeatureKit
package import Membership
import NodeKit
import Platform
import Replay

/// The archive of the changes of objects, and undo.
package struct ObjectHistory: AgentFeature {
  private let agent: any NodeAccess
  private let volumes: VolumeFinder
  private let shared = ArchiveExchange()

  package init(_ agent: any NodeAccess, volumes: @escaping VolumeFinder) {
    self.agent = agent
    self.volumes = volumes
  }

  private var archiveService: ArchiveService { ArchiveService(agent: agent, shared: shared) }
  private var undoing: UndoOperation {
    UndoOperation(agent: agent, shared: shared, volumes: volumes)
  }

  /// Returns the changes after a position for the history page, as JSON; nil if there are none.
  package func timeline(after known: ArchivePosition?) async throws -> (
    line: String, end: ArchivePosition
  )? {
    guard let reader = shared.reader.value, let end = reader.catalog.runs.last?.end, end != known
    else { return nil }
    do {
      return try await LocalMachine.read(reader.directory) { _ in
        (try reader.timeline(after: known).line, end)
      }
    } catch let damage as DamagedArchive {
      shared.suspects.withLock { _ = $0.insert(damage.name) }
      return nil
    }
  }

  package func keepers(for lifetime: KeeperLifetime) -> [any Keeper] {
    switch lifetime {
    case .controlPlane(let node):
      guard let id = agent.file.nodeID else { return [] }
      return [
        ArchiveKeeper(
          node: id, directoryName: agent.file.cluster, log: node, host: archiveService),
        UndoKeeper(log: node, undoing: undoing),
      ]
    case .worker: return [ArchiveRemovalKeeper(directory: agent.directory)]
    case .components, .noComponents: return []
    }
  }

  package func lacks(comparedWith member: Member, in cluster: Cluster) async throws
    -> [MissingArtifact]
  {
    // A node that is gone has nothing left to give.
    guard let limit = cluster.setup[\.history], !agent.settings.isArbiter, !member.record.isArbiter,
      !member.isSuspected
    else { return [] }
    let theirs = try await archiveService.files(of: member, after: 0)
    let own = shared.reader.value?.catalog ?? Catalog()
    let missing =
      own.segments.isEmpty
      ? theirs.segments : own.wanted(of: theirs, within: limit, at: agent.clock.wall)
    guard !missing.isEmpty else { return [] }
    return [
      MissingArtifact("the history of objects") {
        shared.wantsBackfill.replace(by: true)
        if let problem = try await archiveService.update().problem { throw Failure(problem) }
      }
    ]
  }

  package func routes<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [
      server.answer(API.updateArchive) {
        try await archiveService.update(damaged: $0.query[.damagedFile])
      },
      server.answer(API.archiveFiles) { call in
        let after = try call.query.number(.after) ?? 0
        // A peer that has a gap needs this archive to reach its end, at the next call.
        if after == 0 { shared.requests.raise() }
        return shared.reader.value?.catalog.segments.filter { $0.extent.through > after } ?? []
      },
      server.answer(API.archiveBlocks) { try await archiveService.blocks($0.body) },
      server.answer(API.testify) {
        try await archiveService.authorEvidence($0.body(upTo: AuthorQuery.sizeLimit))
      },
      server.answer(API.volumeTrace) {
        try await undoing.node(of: $0.query[.volume] ?? "", annotated: $0.query[.node] ?? "")
      },
      server.progress(API.undo) { try await undoing.run($0, actor: $1, $2) },
      server.progress(API.forget) { try await archiveService.forget($0, actor: $1, $2) },
    ]
  }
}

/// Has a member look for the directory of a volume, and returns its path; empty if there is none.
package typealias VolumeFinder =
  @Sendable (_ volume: String, Member, _ takesFromTrash: Bool) async throws -> String
