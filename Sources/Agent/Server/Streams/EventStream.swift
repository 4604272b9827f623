// Streams the applied events of a running node's log as lines. A client that follows the log
// resumes by index, so that it neither misses nor repeats events.

import Basics
import Hummingbird
import Membership
import NIOCore
import NodeKit
import Platform
import Replay

struct EventStream: Sendable {
  let node: ControlPlane
  /// Throws once the client has lost the right to read events.
  let checkPermission: @Sendable () async throws -> Void
  let filter: EventFilter
  let isJSON: Bool
  let isReversed: Bool
  let follows: Bool
  let limit: Int

  init(
    node: ControlPlane, query: Query,
    checkPermission: @escaping @Sendable () async throws -> Void
  ) throws {
    self.node = node
    self.checkPermission = checkPermission
    filter = EventFilter(
      from: try query.number(.from) ?? (try query.number(.after)).map { $0 &+ 1 } ?? 1,
      to: try query.number(.to) ?? .max, types: try query[.eventType].map(Self.types) ?? [],
      node: query[.node],
      actor: query[.actor],
      since: try query.number(.since).map { Timestamp(milliseconds: Int64(clamping: $0)) },
      until: try query.number(.until).map { Timestamp(milliseconds: Int64(clamping: $0)) })
    switch query[.format] ?? "pretty" {
    case "json": isJSON = true
    case "pretty": isJSON = false
    case let other:
      throw Failure("unknown format \"\(other)\": it is one of pretty or json", .usage)
    }
    isReversed = query.flag(.reverse)
    follows = query.flag(.follow)
    limit = Int(clamping: try query.number(.limit) ?? .max)
  }

  private static func types(_ text: String) throws(Failure) -> Set<EventType> {
    do {
      return try EventFilter.types(named: text)
    } catch {
      throw Failure("\(error)", error.exitCode)
    }
  }

  func response() -> Response {
    Response(
      status: .ok,
      headers: [.contentType: isJSON ? "application/x-ndjson" : "text/plain; charset=utf-8"],
      body: ResponseBody { writer in
        // Reading much of the log must not block the event loop.
        try await withTaskExecutorPreference(globalConcurrentExecutor) {
          var writer = writer
          try await write(to: &writer)
          try await writer.finish(nil)
        }
      })
  }

  private func write(to writer: inout any ResponseBodyWriter) async throws {
    let applied = node.appliedState.appliedIndex
    var reader = EventReader()
    let text = EventText(isJSON: isJSON)
    if let header = text.header { try await writer.write(ByteBuffer(string: header)) }
    for chunk in try lines(filter, through: applied, &reader).chunks(of: 256) {
      // The response has begun, so a refusal can only end the stream.
      guard (try? await checkPermission()) != nil else { return }
      try await writer.write(ByteBuffer(string: chunk.map { text.line($0) }.joined()))
    }
    guard follows else { return }
    var next = applied + 1
    while !Task.isCancelled, !node.appliedState.isClosed, next <= filter.to {
      let now = await node.appliedState.applied.wait(above: next - 1, timeout: .seconds(15))
      guard now >= next else { continue }
      // The client may have lost its permission during the wait.
      guard (try? await checkPermission()) != nil else { return }
      var more = filter
      more.from = max(filter.from, next)
      let lines = try lines(more, through: now, &reader, isFollowing: true)
      let body = lines.map { text.line($0) }.joined()
      if !lines.isEmpty { try await writer.write(ByteBuffer(string: body)) }
      next = now + 1
    }
  }

  private func lines(
    _ filter: EventFilter, through index: UInt64, _ reader: inout EventReader,
    isFollowing: Bool = false
  ) throws -> [EventLine] {
    var lines: [EventLine] = []
    try reader.lines(
      filter, of: EventHistory(LogSource(node.log, applied: index)), through: index,
      limit: isFollowing ? .max : limit, newest: filter.from <= 1,
      reversed: !isFollowing && isReversed
    ) { lines.append($0) }
    return lines
  }

}

extension Array {
  func chunks(of size: Int) -> [ArraySlice<Element>] {
    stride(from: 0, to: count, by: size).map { self[$0..<Swift.min($0 + size, count)] }
  }
}
