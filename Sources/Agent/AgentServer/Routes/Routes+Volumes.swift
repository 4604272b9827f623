// Routes about volumes and their backups.

import AgentAPI
import HTTPTypes
import Hummingbird
import Logging
import Membership
import NIOCore
import NodeCommands
import NodeRuntime
import Platform
import Projections
import Volumes

extension Routes {
  /// Those of operators.
  var volumeCommands: [ServedRoute] {
    [
      answer(API.claims) { call in
        let node = try agent.controlPlane("list volumes")
        let name = call.query.text("node") ?? ""
        return node.kubernetes.value?.claims(on: name, in: await node.cluster()) ?? []
      },
      answer(API.volumeStake) { call in
        await VolumeQueries(agent).known?.stake(on: call.query.text("node") ?? "") ?? ""
      },
      answer(API.volumeList) { try await VolumeQueries(agent).list($0.query.text("claim")) },
      progress(API.changeVolumes) { try await VolumeMoving(agent).run($0, actor: $1, report: $2) },
      progress(API.backUp) { try await BackingUp(agent).run($0, actor: $1, report: $2) },
    ]
  }

  /// Those of other nodes.
  var volumeWork: [ServedRoute] {
    [
      answer(API.volume) { try await folders.perform($0.body, at: .now) },
      answer(API.volumeInventory) {
        try await folders.inventory(of: $0.query.text("volume"), at: .now)
      },
      answer(API.volumeJob) {
        try await VolumeWork(agent).take($0.body(upTo: JobRequest.sizeLimit))
      },
      answer(API.volumePlace) {
        try await VolumeWork(agent).place(of: $0.query.text("volume") ?? "")
      },
      answer(API.volumeDigest) { call in
        let digest = try await folders.digest(of: sendableVolume(call))
        // No pod may have mounted it meanwhile.
        _ = try await sendableVolume(call)
        return digest
      },
      serve(API.volumeContent) {
        Response(status: .ok, body: archive(of: try await sendableVolume($0)))
      },
      serve(API.restic) { call in
        let offset = Int64(clamping: try call.query.number("offset") ?? 0)
        let bytes = try ResticSupply(agent).chunk(of: call.query.text("name") ?? "", at: offset)
        return AgentResponse.bytes(bytes, type: "application/octet-stream")
      },
    ]
  }

  private var folders: VolumeFolders { VolumeFolders(agent.directory) }

  private func sendableVolume(_ call: Call<Nothing>) async throws -> String {
    let volume = call.query.text("volume") ?? ""
    _ = try folders.path(of: volume)
    try await VolumeWork(agent).requireSendable(volume, to: call.key)
    return volume
  }

  private func archive(of volume: String) -> ResponseBody {
    ResponseBody { writer in
      do {
        try await folders.pack(volume) { tar in
          while let part = try await tar.next() { try await writer.write(ByteBuffer(bytes: part)) }
        }
      } catch {
        agent.logger.warning("the volume \(volume) was not sent: \(error)")
        throw error
      }
      try await writer.finish(nil)
    }
  }
}
