// A client that watches keys.

package import Datastore
import DatastoreServer

/// What a client sends in a watch call.
package enum WatchCommand: Sendable {
  /// Watches a key, or all keys if it is nil. The first watch of a call has the number 0, the next
  /// one 1.
  case create(
    String? = nil, from: Revision = 0, withPrevious: Bool = false, withProgress: Bool = false)
  case cancel(Int64)
  case askForProgress

  fileprivate var encoded: [UInt8] {
    var writer = ProtobufWriter()
    switch self {
    case .create(let key, let start, let hasPrevious, let hasProgress):
      writer.addMessage(1) { request in
        if let key {
          request.add(1, key)
        } else {
          request.add(1, [0].span)
          request.add(2, [0].span)
        }
        request.add(3, start)
        request.add(4, hasProgress)
        request.add(6, hasPrevious)
      }
    case .cancel(let number): writer.addMessage(2) { $0.add(1, number) }
    case .askForProgress: writer.addMessage(3) { _ in }
    }
    return writer.bytes
  }
}

/// An answer of the server.
package struct WatchAnswer: Sendable {
  /// -1 if the answer is about the whole call.
  package let watch: Int64
  package let revision: Revision
  package let isCreated: Bool
  package let isCancelled: Bool
  private let compacted: Revision
  private let reason: String
  /// The changes as etcd's `Event`.
  private let events: [ReceivedMessage]

  fileprivate init(_ message: ReceivedMessage) throws {
    watch = Int64(bitPattern: message.number(2))
    revision = try message.revision
    isCreated = message.number(3) == 1
    isCancelled = message.number(4) == 1
    compacted = message.number(5)
    reason = message.text(6)
    events = try message.messages(11)
  }

  package var isProgress: Bool { !isCreated && !isCancelled && events.isEmpty }

  /// The revisions of the changes.
  package var changes: [Revision] {
    get throws { try events.map { try $0.messages(2).first?.number(3) ?? 0 } }
  }

  /// The answer in words, with a line for each change. Each line begins with the watch's number.
  package var lines: [String] {
    get throws {
      if isCancelled {
        return ["\(watch) cancelled" + (compacted > 0 ? " below \(compacted): \(reason)" : "")]
      }
      if isCreated { return ["\(watch) created"] }
      if events.isEmpty { return ["\(watch) progress \(revision)"] }
      return try events.map { event in
        let record = try event.messages(2).first?.record ?? "nothing"
        let previous = try event.messages(3).first.map { " after \($0.record)" } ?? ""
        return "\(watch) \(record)\(previous)"
      }
    }
  }
}

/// A call with any number of watches.
package struct WatchCall: Sendable {
  package let call: StreamingCall

  /// Connects to a node's socket and sends the first commands.
  package init(_ socket: String, _ commands: WatchCommand...) async throws {
    call = try await StreamingCall("/etcdserverpb.Watch/Watch", on: socket)
    send(commands)
  }

  /// Sends commands in one piece, so that the server gets them at once.
  package func send(_ commands: [WatchCommand]) { call.send(commands.map(\.encoded)) }
  package func send(_ commands: WatchCommand...) { send(commands) }

  package func next() async throws -> WatchAnswer {
    guard let message = try await call.next() else { throw GRPCStatus.ok }
    return try WatchAnswer(ReceivedMessage(message[...]))
  }

  /// Waits for so many lines of answers.
  package func lines(_ count: Int) async throws -> [String] {
    var lines: [String] = []
    while lines.count < count { lines += try await next().lines }
    return lines
  }
}
