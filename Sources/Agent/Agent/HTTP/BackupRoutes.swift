// Routes of the admin socket for backups.

import AgentAPI
import Hummingbird
import Membership

extension Routes {
  func backups(_ router: AgentRouter) {
    route(router, .get, "/v1/backup") { _, _ in
      guard let status = await daemon.backupStatus(try daemon.controlPlane("tell of backups"))
      else { throw APIError("the log has not arrived yet", code: "no-log", .timedOut) }
      return try AgentResponse.json(status)
    }
    route(router, .post, "/v1/backup") { request, context in
      let actor = try await requireControlPlane(request, context)
      let notice = try await decode(BackupNotice.self, request, context)
      return try AgentResponse.json(try await daemon.recordBackup(notice, actor: actor))
    }
    route(router, .post, "/v1/backup/incomplete") { request, context in
      _ = try await requireControlPlane(request, context)
      await daemon.recordIncompleteBackup(try await decode(IncompleteBackup.self, request, context))
      return AgentResponse.text("")
    }
  }
}
