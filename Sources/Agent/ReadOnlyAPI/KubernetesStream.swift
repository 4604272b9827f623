// The response to a watch, one JSON object per line: first the changes since the client's version,
// from the log, then new changes as they happen.

import Basics
import Hummingbird
import Membership
import NIOCore
import Platform
import Replay

struct KubernetesStream: Sendable {
  let hub: KubernetesHub
  let kind: KubernetesKind
  let options: KubernetesOptions
  let form: KubernetesFormat
  let channel: any Channel
  let caller: KubernetesCaller

  /// The maximum duration, even if a client asks for more. Clients expect an end and
  /// reconnect: kube-apiserver ends watches after half an hour to an hour.
  private static let maxDuration = Duration.seconds(3600)
  /// The time between bookmarks. They tell clients the latest version, and reveal dead connections.
  private static let bookmarkInterval: Duration = .seconds(60)

  func response() -> Response {
    Response(
      status: .ok,
      headers: [.contentType: "application/json", .cacheControl: "no-cache, private"],
      body: ResponseBody { writer in
        // Reading the log must not block the event loop, which serves all clients.
        try await withTaskExecutorPreference(globalConcurrentExecutor) {
          let writer = writer
          var lines = WatchEventWriter(writer: writer, stream: self)
          do {
            try await run(&lines)
          } catch let error as KubernetesError {
            try await lines.writeError(error)
          } catch is CancellationError {
            // The client disconnected, or the agent stops.
          } catch let error as ChannelError {
            throw error
          } catch {
            try await lines.writeError(.failed(error))
          }
          try await lines.writer.finish(nil)
        }
      })
  }

  private func run(_ lines: inout WatchEventWriter) async throws {
    // A random duration keeps clients that connected together from reconnecting together.
    let half = Self.maxDuration / 2
    let duration = half + .seconds(Random.number() % UInt64(half.wholeSeconds))
    let end = MonotonicClock.now() + min(options.timeout ?? duration, Self.maxDuration)
    try await DisconnectHandler.install(on: channel, waking: hub.updates)
    var sent: KubernetesWatchState
    var version: KubernetesVersion
    let clientVersion = options.version.map(KubernetesVersion.init(number:))
    if let clientVersion, clientVersion.number > 0, !options.sendsInitialEvents {
      (sent, version) = try await replay(from: clientVersion, &lines)
    } else {
      if let clientVersion { try await hub.waitUntilApplied(clientVersion) }
      let view =
        clientVersion == nil
        ? await hub.latest(timeout: .milliseconds(250)) : await hub.localView(after: clientVersion)
      sent = KubernetesWatchState(options.selection)
      version = view.version
      try await lines.write(sent.changes(to: view.objects(kind), at: version.number))
      if options.sendsInitialEvents { try await lines.bookmark(version, endsInitial: true) }
    }
    try await hub.withWatch { [sent, version] in
      var sent = sent
      var version = version
      var lastBookmark = MonotonicClock.now()
      while !hub.isClosed, channel.isActive, !Task.isCancelled {
        let update = hub.updates.version
        let view = await hub.view()
        if view.version >= version {
          version = view.version
          try await lines.write(sent.changes(to: view.objects(kind), at: version.number))
        }
        let now = MonotonicClock.now()
        guard now < end else { break }
        if options.allowsBookmarks, now - lastBookmark >= Self.bookmarkInterval {
          try await lines.bookmark(version)
          lastBookmark = now
        }
        await hub.updates.wait(
          above: update, timeout: min(end - now, lastBookmark + Self.bookmarkInterval - now))
      }
      if options.allowsBookmarks, channel.isActive { try await lines.bookmark(version) }
    }
  }

  /// Sends the changes from a version to the last applied event.
  private func replay(
    from version: KubernetesVersion, _ lines: inout WatchEventWriter
  ) async throws -> (KubernetesWatchState, KubernetesVersion) {
    try await hub.waitUntilApplied(version)
    var readiness = hub.readiness(at: version)
    await hub.resume(after: version)
    if readiness.statuses.isEmpty { readiness = hub.readiness(at: version) }
    let history = hub.history
    var replay = KubernetesReplay(
      try await hub.state(at: version.index), kind, version.readinessTime)
    let view = KubernetesView(replay.state, readiness)
    var sent = KubernetesWatchState(options.selection, view.objects(kind))
    while replay.state.lastIndex < history.head {
      var changes: [KubernetesChange] = []
      let last = min(history.head, replay.state.lastIndex + 512)
      try history.forEachEvent(from: replay.state.lastIndex + 1, through: last) { recorded in
        changes += try replay.apply(recorded, &sent)
        return true
      }
      try await lines.write(changes)
      try Task.checkCancellation()
    }
    return (sent, KubernetesVersion(readinessTime: version.readinessTime, index: history.head))
  }

  /// Writes events in the client's format, as long as the client has access.
  private struct WatchEventWriter {
    var writer: any ResponseBodyWriter
    let stream: KubernetesStream
    private var hasColumns = true

    init(writer: any ResponseBodyWriter, stream: KubernetesStream) {
      self.writer = writer
      self.stream = stream
    }

    mutating func write(_ changes: [KubernetesChange]) async throws {
      try checkAccess()
      for chunk in changes.chunks(of: 64) {
        try checkAccess()
        let text = chunk.map { line($0.kind.rawValue, document($0.object)) }.joined()
        try await writer.write(ByteBuffer(string: text))
      }
    }

    /// Ends the watch with an error if the client has lost access.
    private func checkAccess() throws(KubernetesError) {
      guard stream.caller.mayRead(stream.hub.node) else { throw .unauthorized }
    }

    mutating func bookmark(_ version: KubernetesVersion, endsInitial: Bool = false) async throws {
      try checkAccess()
      var metadata: [(String, JSONValue)] = [("resourceVersion", .string("\(version.number)"))]
      let kind = stream.kind
      if case .table(let version) = stream.form {
        let table = KubernetesTable(version: version, kind: kind, now: .now)
          .document([], metadata: .object(metadata), hasColumns: hasColumns)
        hasColumns = false
        return try await writer.write(ByteBuffer(string: line("BOOKMARK", table)))
      }
      metadata.append(("creationTimestamp", .null))
      if endsInitial {
        metadata.append(("annotations", .object([("k8s.io/initial-events-end", .string("true"))])))
      }
      let object = JSONValue.object([
        ("kind", .string(kind.kind)), ("apiVersion", .string(kind.apiVersion)),
        ("metadata", .object(metadata)),
      ])
      try await writer.write(ByteBuffer(string: line("BOOKMARK", object)))
    }

    mutating func writeError(_ error: KubernetesError) async throws {
      try await writer.write(ByteBuffer(string: line("ERROR", error.document)))
    }

    private func line(_ type: String, _ object: JSONValue) -> String {
      JSONValue.object([("type", .string(type)), ("object", object)]).line
    }

    private mutating func document(_ object: KubernetesObject) -> JSONValue {
      switch stream.form {
      case .table(let version):
        defer { hasColumns = false }
        return KubernetesTable(
          version: version, include: stream.options.include, kind: stream.kind, now: .now
        ).document(
          [object],
          metadata: .object([("resourceVersion", .string("\(object.version)"))]),
          hasColumns: hasColumns)
      case .partial(let version): return KubernetesTable.partial(object, version: version)
      case .plain, .aggregated: return object.document
      }
    }
  }
}

/// A channel handler that wakes a watch when its client disconnects. Without it the watch would
/// notice only at the next write.
final class DisconnectHandler: ChannelInboundHandler, RemovableChannelHandler, Sendable {
  typealias InboundIn = Any
  typealias InboundOut = Any

  private let updates: VersionSignal

  private init(_ updates: VersionSignal) { self.updates = updates }

  /// Makes the end of a connection wake everyone who waits for `updates`.
  static func install(on channel: any Channel, waking updates: VersionSignal) async throws {
    try await channel.eventLoop.submit {
      let pipeline = channel.pipeline.syncOperations
      guard (try? pipeline.handler(type: DisconnectHandler.self)) == nil else { return }
      try pipeline.addHandler(DisconnectHandler(updates))
    }.get()
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    // A client that closes its side of the TLS connection does not read anymore.
    if event as? ChannelEvent == .inputClosed { context.close(promise: nil) }
    context.fireUserInboundEventTriggered(event)
  }

  func channelInactive(context: ChannelHandlerContext) {
    updates.wakeAll()
    context.fireChannelInactive()
  }
}
