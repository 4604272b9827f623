// Routes of `muster recover` and `muster rejoin`.

import AgentAPI
import Hummingbird
import Membership

extension Routes {
  func recovery(_ router: AgentRouter) {
    if isLocal { recoveryCommands(router) } else { recoveryRequests(router) }
  }

  /// Adds the routes for other nodes.
  private func recoveryRequests(_ router: AgentRouter) {
    route(router, .get, "/v1/recovery") { _, context in
      try AgentResponse.json(try await daemon.holdings(for: try await requireKey(context)))
    }
    route(router, .post, "/v1/recovery/promise") { request, context in
      try daemon.requirePeer(try await requireKey(context))
      try daemon.promise(try Query(request).number("incarnation") ?? 0)
      return AgentResponse.text("")
    }
    route(router, .post, "/v1/recovery/invitation") { request, context in
      AgentResponse.text(
        try await daemon.inviteLostNode(
          try await requireKey(context), isCheck: Query(request).flag("check")))
    }
  }

  private func recoveryCommands(_ router: AgentRouter) {
    route(router, .get, "/v1/node/recovery") { _, _ in
      try AgentResponse.json(try await daemon.recoveryAnswer())
    }
    route(router, .post, "/v1/node/recovery") { request, context in
      let actor = try await requireControlPlane(request, context)
      let body = try await decode(LocalRecovery.self, request, context)
      return progress { report in try await daemon.recover(body, actor: actor, report: report) }
    }
    route(router, .post, "/v1/node/rejoin") { request, context in
      let body = try await decode(LocalRejoin.self, request, context)
      return progress { report in try await daemon.rejoin(body, report: report) }
    }
  }
}
