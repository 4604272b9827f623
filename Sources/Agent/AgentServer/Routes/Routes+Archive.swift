// Routes about the archive of objects.

import AgentAPI
import NodeCommands
import NodeRuntime
import ObjectArchive
import Platform

extension Routes {
  var objectArchive: [ServedRoute] {
    [
      answer(API.updateArchive) { call in
        try await Archiving(agent).update(damaged: call.query.text("damaged"))
      },
      answer(API.archiveFiles) { call in
        let after = try call.query.number("after") ?? 0
        // A peer that has a gap needs this archive to reach its end, at the next call.
        if after == 0 { agent.archive.requests.raise() }
        return agent.archive.reader.value?.catalog.segments.filter { $0.extent.through > after }
          ?? []
      },
      serve(API.archiveBlocks) { call in
        let bytes = try await Archiving(agent).blocks(call.body)
        return AgentResponse.bytes(bytes, type: "application/octet-stream")
      },
      answer(API.testify) { try await Archiving(agent).testify($0.body(upTo: Inquiry.sizeLimit)) },
      answer(API.volumeTrace) { call in
        try await Undoing(agent).node(
          of: call.query.text("volume") ?? "", annotated: call.query.text("node") ?? "")
      },
      progress(API.undo, bodyLimit: 1 << 20) { try await Undoing(agent).run($0, actor: $1, $2) },
      progress(API.forget) { try await Archiving(agent).forget($0, actor: $1, $2) },
    ]
  }
}
