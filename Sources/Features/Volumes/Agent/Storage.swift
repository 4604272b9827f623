package import FeatureKit
import NodeKit
import Platform
import Projections

/// Volumes, their trash, their way between nodes, and their backups.
package struct Storage: AgentFeature {
  let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  private var directories: VolumeDirectories { VolumeDirectories(agent.directory) }

  package func keepers(for lifetime: KeeperLifetime) -> [any Keeper] {
    switch lifetime {
    case .controlPlane(let node):
      [
        VolumeRestoreKeeper(agent), AutomaticRestoreKeeper(agent), StrayKeeper(agent: agent),
        BackupKeyKeeper(agent: agent, log: node),
      ]
    case .components:
      [
        CopyKeeper(agent: agent), DiskKeeper(directories: directories), NetworkMountKeeper(),
        TrashKeeper(directories: directories, ages: TrashAges(agent.directory)),
      ]
    case .worker, .noComponents: []
    }
  }

  package func routes<Server: RouteServer>(on server: Server) -> [Server.Served] {
    commands(on: server) + work(on: server)
  }

  /// The routes of operators.
  private func commands<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [
      server.answer(API.claims) { call in
        let node = try agent.controlPlane("list volumes")
        return node.observation?.claims(on: call.query[.node] ?? "", in: await node.cluster()) ?? []
      },
      server.answer(API.volumeStake) { call in
        let list = await VolumeQueries(agent).known
        let node = call.query[.node] ?? ""
        let sentences = [list?.stake(on: node), list?.unknownStake, list?.clusterStake]
        return sentences.compactMap(\.self).joined(separator: "; ")
      },
      server.answer(API.volumeList) { try await VolumeQueries(agent).list($0.query[.claim]) },
      server.progress(API.changeVolumes) {
        try await TransferOperation(agent).run($0, actor: $1, report: $2)
      },
      server.progress(API.awaitVolumes) { volumes, _, _ in
        try await ArrivalCheck(agent).require(volumes: volumes)
      },
      server.progress(API.backUp) {
        try await BackupOperation(agent).run($0, actor: $1, report: $2)
      },
    ]
  }

  /// The routes of other nodes.
  private func work<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [
      server.answer(API.volume) { try await directories.perform($0.body, at: .now) },
      server.answer(API.volumeInventory) {
        try await directories.inventory(of: $0.query[.volume], at: .now)
      },
      server.answer(API.volumeJob) {
        try await VolumeJobRunner(agent).take($0.body(upTo: JobRequest.sizeLimit))
      },
      server.answer(API.areVolumesUnchanged) {
        let comparison = try await $0.body
        return try await PersistentCopies(directories).areUnchanged(
          comparison.volumes, since: comparison.round)
      },
      server.answer(API.volumePlace) {
        try await agent.place(of: $0.query[.volume] ?? "")
      },
      server.answer(API.volumeDigest) { try await VolumeSender(agent).digest($0) },
      server.stream(API.volumeChanges) { try await VolumeSender(agent).changes($0) },
    ]
  }

}
