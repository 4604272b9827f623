// The cluster API. Every route first checks the permissions of the caller. Answers are types of
// API.swift or text that the command line prints unchanged.

import AgentAPI
import Crypto
import FoundationEssentials
import HTTPTypes
import Hummingbird
import Membership
import NIOCore
import NIOFoundationEssentialsCompat
import NodeOptions
import Platform
import Projections
import Replication
import Schema

typealias AgentRouter = Router<AgentRequestContext>

struct Routes: Sendable {
  let daemon: Daemon
  /// Whether these routes serve the admin socket.
  let isLocal: Bool

  func router() -> AgentRouter {
    let router = AgentRouter(
      context: AgentRequestContext.self, options: .autoGenerateHeadEndpoints)
    router.add(middleware: CloseOnShutdown(daemon: daemon))
    if isLocal { router.add(middleware: AvailabilityWarning(daemon: daemon)) }
    health(router)
    reads(router)
    writes(router)
    joins(router)
    history(router)
    page(router)
    roles(router)
    whatIf(router)
    forecast(router)
    components(router)
    microK8s(router)
    datastore(router)
    recovery(router)
    rotation(router)
    if isLocal { nodeCommands(router) }
    if isLocal { backups(router) }
    return router
  }

  /// Adds a route that turns thrown errors into responses.
  func route(
    _ router: AgentRouter, _ method: HTTPRequest.Method, _ path: RouterPath,
    _ body: @escaping @Sendable (Request, AgentRequestContext) async throws -> Response
  ) {
    router.on(path, method: method) { request, context in
      do {
        return try await body(request, context)
      } catch {
        return AgentResponse.error(error)
      }
    }
  }

  // MARK: Permissions

  func clientIdentity(_ request: Request, _ context: AgentRequestContext) async -> ClientIdentity {
    guard isLocal else { return await context.clientKey().map(ClientIdentity.key) ?? .anonymous }
    return .local(user: request.headers[.musterUser].map(Self.sanitized) ?? "unknown")
  }

  /// Returns at most 32 printable characters, for the actor of an event.
  private static func sanitized(_ text: String) -> String {
    String(
      text.unicodeScalars.filter { $0.value > 32 && $0.value < 127 && $0 != "@" }.prefix(32)
        .map(Character.init))
  }

  /// Returns the key that the connection's handshake proved.
  func requireKey(_ context: AgentRequestContext) async throws -> Membership.Digest {
    guard let key = await context.clientKey() else { throw Self.forbidden }
    return key
  }

  /// Allows reading: for local callers and members.
  func requireMember(_ request: Request, _ context: AgentRequestContext) async throws {
    switch await clientIdentity(request, context) {
    case .local: return
    case .key(let key): _ = try daemon.member(key)
    case .anonymous: throw Self.forbidden
    }
  }

  /// Allows commands: for local callers and control-plane nodes. Returns the actor.
  func requireControlPlane(
    _ request: Request, _ context: AgentRequestContext
  ) async throws -> String {
    switch await clientIdentity(request, context) {
    case .local(let user): return "\(user)@\(daemon.settings.name)"
    case .key(let key):
      let member = try daemon.member(key)
      guard member.role == .controlPlane else { throw Self.forbidden }
      return member.name
    case .anonymous: throw Self.forbidden
    }
  }

  static var forbidden: APIError {
    APIError(
      "not allowed: this needs the key of a member of the cluster", code: "not-allowed",
      .refused)
  }

  // MARK: Health

  private func health(_ router: AgentRouter) {
    route(router, .get, "/livez") { _, _ in AgentResponse.text("ok\n") }
    for path in ["/readyz", "/healthz"] as [RouterPath] {
      route(router, .get, path) { _, _ in
        let reason = daemon.unreadiness
        return AgentResponse.text(
          reason.map { "not ready: \($0)\n" } ?? "ok\n",
          status: reason == nil ? .ok : .serviceUnavailable)
      }
    }
    route(router, .get, "/version") { _, _ in
      try AgentResponse.json([
        "version": Version.program, "eventFormat": "\(Version.eventFormat)",
        "protocol": "\(Version.protocolNumber)",
        "apiserver": daemon.settings.apiserverEndpoint == nil ? "embedded" : "kubernetes",
        "proxy": daemon.settings.hasProxy ? "on" : "off", "start": daemon.startNumber,
      ])
    }
    route(router, .get, "/metrics") { request, context in
      _ = try await requireControlPlane(request, context)
      return await daemon.metrics()
    }
  }

  // MARK: Reads

  private func reads(_ router: AgentRouter) {
    route(router, .get, "/v1/status") { request, context in
      try await requireMember(request, context)
      let response = try await daemon.status(Query(request))
      // The membership may have ended while the request waited.
      try await requireMember(request, context)
      return response
    }
    route(router, .get, "/v1/nodes") { request, context in
      try await requireMember(request, context)
      return try await daemon.nodes(Query(request))
    }
    route(router, .get, "/v1/tokens") { request, context in
      _ = try await requireControlPlane(request, context)
      let node = try daemon.controlPlane("list tokens")
      let list = await node.driver.withReplica { TokenList($0.cluster, now: $0.time) }
      let format = Query(request).text("format") ?? "pretty"
      return try await withTaskExecutorPreference(globalConcurrentExecutor) {
        AgentResponse.text(try Rendering.tokens(list, format: format))
      }
    }
    route(router, .get, "/v1/endpoints") { request, context in
      switch await clientIdentity(request, context) {
      case .local: return try await daemon.endpoints(Query(request))
      case .key(let key):
        try daemon.noteContact(with: key, endpointIndex: Query(request).number("after"))
        let response = try await daemon.endpoints(Query(request))
        // The membership may have ended meanwhile.
        _ = try daemon.member(key)
        return response
      case .anonymous: throw Self.forbidden
      }
    }
    route(router, .get, "/v1/self") { request, context in
      guard case .key(let key) = await clientIdentity(request, context) else {
        throw Self.forbidden
      }
      guard let other = Query(request).text("of").flatMap({ Digest($0) }) else {
        var answer = try await daemon.membershipStatus(of: key)
        if answer.standing == "member" { answer.pending = daemon.intentProblems.first?.observed }
        return try AgentResponse.json(answer)
      }
      _ = try daemon.member(key)
      return try AgentResponse.json(try await daemon.membershipStatus(of: other))
    }
    route(router, .get, "/v1/events") { request, context in
      _ = try await requireControlPlane(request, context)
      return try EventStream(node: daemon.controlPlane("read events"), query: Query(request)) {
        _ = try await requireControlPlane(request, context)
      }.response()
    }
  }

  // MARK: Writes

  private func writes(_ router: AgentRouter) {
    route(router, .post, "/v1/tokens") { request, context in
      let actor = try await requireControlPlane(request, context)
      let body = try await decode(InvitationRequest.self, request, context)
      return try AgentResponse.json(
        try await daemon.invite(body, actor: actor, timeout: Query(request).timeout))
    }
    route(router, .post, "/v1/tokens/:id/revoke") { request, context in
      let actor = try await requireControlPlane(request, context)
      let query = Query(request)
      guard let id = context.parameters.get("id").flatMap({ TokenID($0) }) else {
        throw Failure("cannot revoke: a token's id has 10 hex digits", .usage)
      }
      return try await append(
        .revokeToken(id), id: try query.command(), actor: actor, timeout: query.timeout)
    }
    route(router, .post, "/v1/nodes/remove") { request, context in
      let actor = try await requireControlPlane(request, context)
      let body = try await decode(RemovalRequest.self, request, context)
      guard let id = CommandID(body.command) else { throw Query.missingCommandID }
      let remains = try await daemon.removalNotes(for: body.target)
      var appended = try await daemon.append(
        .removeNode(.init(target: body.target, force: body.force)), id: id, actor: actor,
        reason: body.reason, timeout: Query(request).timeout)
      appended.notes = remains.map { (appended.notes ?? []) + $0 }
      return try AgentResponse.json(appended)
    }
    policyAndMaintenance(router)
    commands(router)
  }

  func append(
    _ command: Command, id: CommandID, actor: String, reason: String = "", timeout: Duration
  ) async throws -> Response {
    let appended = try await daemon.append(
      command, id: id, actor: actor, reason: reason, timeout: timeout)
    return try AgentResponse.json(appended)
  }

  // MARK: Joins

  private func joins(_ router: AgentRouter) {
    route(router, .post, "/v1/join") { request, context in
      guard case .key(let key) = await clientIdentity(request, context) else {
        throw APIError(
          "cannot join: the request has no client certificate; join with the command muster join",
          code: "no-key", .refused)
      }
      let body = try await decode(JoinRequest.self, request, context)
      do {
        return try AgentResponse.json(try await daemon.admit(body, key: key))
      } catch {
        if !body.dryRun { daemon.noteRefusal("admit \(body.name), \(body.clusterAddress)", error) }
        throw error
      }
    }
    route(router, .post, "/v1/succession") { request, context in
      guard case .key(let key) = await clientIdentity(request, context) else {
        throw Self.forbidden
      }
      let notice = try await decode(SuccessionNotice.self, request, context)
      return try AgentResponse.json(try daemon.handleSuccession(notice, from: key))
    }
  }

  private func nodeCommands(_ router: AgentRouter) {
    acceptLoss(router)
    route(router, .get, "/v1/node/waiting") { _, _ in
      AgentResponse.text(await daemon.missingLeaderReason ?? "")
    }
    route(router, .get, "/v1/node/options") { _, _ in
      let state = try? await daemon.controlPlane("read the log").driver.withReplica { $0.cluster }
      return try AgentResponse.json(
        OptionsReport(running: daemon.settings, recorded: daemon.file, state: state))
    }
    route(router, .post, "/v1/node/join") { request, context in
      let body = try await decode(LocalJoin.self, request, context)
      return progress { report in try await daemon.join(body, report: report) }
    }
    route(router, .post, "/v1/node/leave") { request, context in
      guard case .local(let user) = await clientIdentity(request, context) else {
        throw Self.forbidden
      }
      let body = try await decode(LocalLeave.self, request, context)
      return progress { report in
        try await daemon.leave(body, actor: "\(user)@\(daemon.settings.name)", report: report)
      }
    }
  }

  /// Returns a response with lines of progress while `work` runs, and its result as the last line.
  func progress(
    _ work: @escaping @Sendable (@escaping ProgressHandler) async throws -> Void
  ) -> Response {
    Response(
      status: .ok, headers: [.contentType: "application/x-ndjson"],
      body: ResponseBody { writer in
        let (lines, feed) = AsyncStream<ProgressLine>.makeStream(
          bufferingPolicy: .bufferingNewest(256))
        let task = Task {
          do {
            try await work { feed.yield($0) }
            feed.yield(ProgressLine(done: true))
          } catch {
            feed.yield(ProgressLine(failed: APIError(describing: error)))
          }
          feed.finish()
        }
        for await line in lines {
          try await writer.write(ByteBuffer(bytes: try JSON.encode(line) + [UInt8(ascii: "\n")]))
        }
        await task.value
        try await writer.finish(nil)
      })
  }

  func decode<Body: Decodable>(
    _ type: Body.Type, _ request: Request, _ context: AgentRequestContext
  ) async throws -> Body {
    let buffer = try await request.body.collect(upTo: context.maxUploadSize)
    do {
      return try JSONDecoder().decode(type, from: Data(buffer: buffer))
    } catch {
      throw Failure("the body is not a \(type): \(error)", .usage)
    }
  }
}

extension HTTPField.Name {
  static let musterUser = HTTPField.Name("muster-user")!  // a constant that is a valid name
}
