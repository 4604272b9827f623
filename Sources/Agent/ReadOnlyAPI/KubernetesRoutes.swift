// The read-only Kubernetes API of a control-plane node. It accepts clients that the cluster or its
// Kubernetes CA knows. The health checks and the version need no credentials.
//
// It handles every method and path itself, because each error must be a Kubernetes `Status`.

import Basics
import HTTPTypes
import Hummingbird
import Membership
import NIOCore
import NodeKit
import Platform
import Replay

struct KubernetesRoutes: HTTPResponder {
  typealias Context = AgentRequestContext

  let agent: RunningNode
  let hub: KubernetesHub
  let callers: KubernetesAuthenticator

  func respond(to request: Request, context: AgentRequestContext) async throws -> Response {
    var response: Response
    do {
      response = try await answer(request, context)
    } catch let error as KubernetesError {
      response = Self.response(error)
    } catch {
      response = Self.response(.failed(error))
    }
    if agent.isStopping { response.headers[.connection] = "close" }
    return request.method == .head ? response.createHeadResponse() : response
  }

  private func answer(_ request: Request, _ context: AgentRequestContext) async throws -> Response {
    let place = KubernetesPath(path: request.uri.path)
    let isReading = request.method == .get || request.method == .head
    switch place {
    case .live where isReading: return AgentResponse.text("ok")
    case .ready where isReading:
      let reason = agent.unreadiness
      return AgentResponse.text(reason ?? "ok", status: reason == nil ? .ok : .internalServerError)
    case .version where isReading: return Self.json(Self.version)
    default: break
    }
    if hub.isClosed { throw KubernetesError.unavailable("this node is stopping") }
    guard let caller = await callers.caller(context, node: hub.node) else {
      throw KubernetesError.unauthorized
    }
    guard isReading else { throw KubernetesError.notAllowed(request.method.rawValue) }
    // `kubectl apply` and `create` request the schemas first, and only show the reason of a
    // refusal if it is plain text.
    if place == .schemas {
      return AgentResponse.text(KubernetesError.schemasUnavailable, status: .forbidden)
    }
    if place == .unknown { throw KubernetesError.unknownPath }
    guard let form = KubernetesFormat(accept: request.headers[.accept]) else {
      throw KubernetesError.notAcceptable
    }
    // The header names the kubectl command. If only a later request were refused, `cordon` would
    // exit with 0.
    let isDraining = ["kubectl cordon", "kubectl drain"].contains(request.headers[.kubectlCommand])
    switch place {
    case .collection(.nodes, _) where isDraining, .object(.nodes, _, _) where isDraining:
      throw KubernetesError.podsUnavailable
    case .collection(let kind, let namespace):
      let options = try KubernetesOptions(
        query: request.uri.query, kind: kind, namespace: namespace)
      return try await collection(kind, options, form, context, caller)
    case .object(let kind, let namespace, let name):
      let options = try KubernetesOptions(
        query: request.uri.query, kind: kind, namespace: namespace, name: name)
      if options.isWatch { return try await collection(kind, options, form, context, caller) }
      return try await object(kind, name, options, form)
    default: return try discovery(place, form)
    }
  }

  // MARK: Discovery

  /// The Kubernetes version whose formats this API follows. Clients compare it with their own.
  private static var version: JSONValue {
    .object([
      ("major", .string("1")), ("minor", .string("33")),
      ("gitVersion", .string("v1.33.0+muster-\(Version.program)")), ("gitCommit", .string("")),
      ("gitTreeState", .string("")), ("buildDate", .string("")), ("goVersion", .string("")),
      ("compiler", .string("")), ("platform", .string("linux")),
    ])
  }

  private func discovery(_ place: KubernetesPath, _ form: KubernetesFormat) throws -> Response {
    if case .aggregated(let version) = form, place == .coreVersions || place == .groups {
      return Self.json(
        KubernetesDiscovery.aggregated(core: place == .coreVersions, version: version),
        type: "application/json;g=apidiscovery.k8s.io;v=\(version);as=APIGroupDiscoveryList")
    }
    let document: JSONValue? =
      switch place {
      case .root: KubernetesDiscovery.root
      case .coreVersions: KubernetesDiscovery.coreVersions
      case .groups: KubernetesDiscovery.groups
      case .group(let name): KubernetesDiscovery.group(named: name)
      case .resources(let group): KubernetesDiscovery.resources(group: group)
      default: nil
      }
    guard let document else { throw KubernetesError.unknownPath }
    return Self.json(document)
  }

  // MARK: Objects

  private func collection(
    _ kind: KubernetesKind, _ options: KubernetesOptions, _ form: KubernetesFormat,
    _ context: AgentRequestContext, _ caller: KubernetesCaller
  ) async throws -> Response {
    guard options.isWatch else { return try await list(kind, options, form) }
    if let version = options.version.map(KubernetesVersion.init(number:)) {
      // Check this before the stream starts, so that the status code reports an error.
      try await hub.waitUntilApplied(version)
      guard try version.number == 0 || hub.history.knowsState(at: version.index) else {
        throw KubernetesError.expired(version.index)
      }
    }
    return KubernetesStream(
      hub: hub, kind: kind, options: options, form: form, channel: context.channel, caller: caller
    ).response()
  }

  private func list(
    _ kind: KubernetesKind, _ options: KubernetesOptions, _ form: KubernetesFormat
  ) async throws -> Response {
    // `kubectl drain` sends this request, and would report success if there were nothing to evict.
    if kind == .pods, options.selection.fields.map(\.field) == ["spec.nodeName"] {
      throw KubernetesError.podsUnavailable
    }
    let view = try await view(options)
    if kind == .nodes { hub.rememberList(view) }
    let all = view.objects(kind).filter(options.selection.matches)
    let rest = options.continueToken.map { page in all.filter { $0.name > page.after } } ?? all
    let shown = Array(rest.prefix(options.limit ?? .max))
    let version = view.version.number
    var metadata: [(String, JSONValue)] = [("resourceVersion", .string("\(version)"))]
    if shown.count < rest.count, let last = shown.last {
      let page = KubernetesContinueToken(version: version, after: last.name)
      metadata.append(("continue", .string(page.token)))
      if options.selection.matchesAll {
        metadata.append(("remainingItemCount", .number(rest.count - shown.count)))
      }
    }
    let listMetadata = metadata
    return await Self.rendered {
      switch form {
      case .table(let version):
        KubernetesTable(version: version, include: options.include, kind: kind, now: .now)
          .document(shown, metadata: .object(listMetadata))
      case .partial(let version):
        Self.list(
          "PartialObjectMetadataList", "meta.k8s.io/" + version, listMetadata,
          shown.map { KubernetesTable.partial($0, version: version) })
      case .plain, .aggregated:
        Self.list(kind.kind + "List", kind.apiVersion, listMetadata, shown.map(\.document))
      }
    }
  }

  private static func list(
    _ kind: String, _ version: String, _ metadata: [(String, JSONValue)], _ items: [JSONValue]
  ) -> JSONValue {
    .object([
      ("kind", .string(kind)), ("apiVersion", .string(version)),
      ("metadata", .object(metadata)), ("items", .array(items)),
    ])
  }

  private func object(
    _ kind: KubernetesKind, _ name: String, _ options: KubernetesOptions, _ form: KubernetesFormat
  ) async throws -> Response {
    let view = try await view(options)
    guard let object = view.objects(kind).first(where: options.selection.matches) else {
      throw KubernetesError.notFound(kind, name)
    }
    let document =
      switch form {
      case .table(let version):
        KubernetesTable(version: version, include: options.include, kind: kind, now: .now)
          .document(
            [object],
            metadata: .object([("resourceVersion", .string("\(view.version.number)"))]))
      case .partial(let version): KubernetesTable.partial(object, version: version)
      case .plain, .aggregated: object.document
      }
    return Self.json(document)
  }

  /// Returns the requested state: the latest one that a leader confirms, unless an older one is
  /// sufficient.
  private func view(_ options: KubernetesOptions) async throws -> KubernetesView {
    let exact = options.continueToken?.version ?? (options.match == .exact ? options.version : nil)
    guard let exact = exact.map(KubernetesVersion.init(number:)) else {
      guard let seen = options.version.map(KubernetesVersion.init(number:)) else {
        return await hub.latest(timeout: .milliseconds(250))
      }
      try await hub.waitUntilApplied(seen)
      return await hub.localView(after: seen)
    }
    try await hub.waitUntilApplied(exact)
    let now = await hub.localView()
    if now.version == exact { return now }
    return try await withTaskExecutorPreference(globalConcurrentExecutor) {
      let state = try await hub.state(at: exact.index)
      var readiness = KubernetesView.readiness(state, observedHealth: nil, now: state.lastTime)
      readiness.statuses.merge(hub.readiness(at: exact).statuses) { $1 }
      return KubernetesView(state, readiness).withVersion(exact)
    }
  }

  // MARK: Responses

  /// Encoding a long list must not block the event loop.
  private static func rendered(_ body: @Sendable () -> JSONValue) async -> Response {
    await withTaskExecutorPreference(globalConcurrentExecutor) { json(body()) }
  }

  private static func json(
    _ document: JSONValue, status: HTTPResponse.Status = .ok, type: String = "application/json"
  ) -> Response {
    Response(
      status: status, headers: [.contentType: type, .cacheControl: "no-cache, private"],
      body: .init(byteBuffer: ByteBuffer(string: document.line)))
  }

  static func response(_ error: KubernetesError) -> Response {
    var response = json(error.document, status: .init(code: error.code))
    if let seconds = error.retryAfter { response.headers[.retryAfter] = "\(seconds)" }
    return response
  }
}

extension HTTPField.Name {
  fileprivate static let kubectlCommand = HTTPField.Name("kubectl-command")!  // a valid name
}
