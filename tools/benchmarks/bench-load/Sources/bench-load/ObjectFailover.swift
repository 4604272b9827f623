// How long no object can be changed after the leader is killed, seen from the surviving servers.
//
// A new request begins every few milliseconds, and the first one that succeeds ends the time. So no
// client's retries are in it, and no server's timeouts.

import NIOCore

#if canImport(Glibc)
  import Glibc
#endif

enum ObjectFailover {
  /// Kills the process.
  /// - Returns: The nanoseconds until a later request succeeds; nil if that takes more than 20 s.
  static func run(
    survivors: [String], process: pid_t, on loop: any EventLoop
  ) throws -> UInt64? {
    let connections = try (0..<(16 * survivors.count)).map {
      try GRPCConnection.connect(
        to: survivors[$0 % survivors.count], for: .transaction, on: loop)
    }
    let requests = try loop.submit {
      NIOLoopBound(FailoverRequests(connections.map { $0.value }, on: loop), eventLoop: loop)
    }.wait()
    // Each connection carries a request before, so that no handshake is in the time.
    for _ in connections { try loop.flatSubmit { requests.value.create() }.wait() }
    return try loop.flatSubmit {
      kill(process, SIGKILL)
      return requests.value.firstSuccess()
    }.wait()
  }
}

/// Requests that each create an object, on their event loop.
private final class FailoverRequests {
  private static let pause = TimeAmount.milliseconds(5)
  private static let patience: UInt64 = 20_000_000_000

  private let connections: [GRPCConnection]
  private let loop: any EventLoop
  private let id = String(wallClock(), radix: 36)
  private var sent = 0

  init(_ connections: [GRPCConnection], on loop: any EventLoop) {
    self.connections = connections
    self.loop = loop
  }

  func create() -> EventLoopFuture<Void> {
    sent += 1
    let created = loop.makePromise(of: Void.self)
    let key = Array("/registry/leases/failover/\(id)-\(sent)".utf8)
    connections[sent % connections.count].call(
      ObjectRequest.put(StoredObject(key: key, revision: 0), ObjectRequest.value(bytes: 1024))
    ) { answer in
      created.completeWith(
        Result {
          guard PutAnswer(try answer.get()).succeeded else { throw Usage("the object exists") }
        })
    }
    return created.futureResult
  }

  /// Sends requests until one succeeds, and returns how long that took.
  func firstSuccess() -> EventLoopFuture<UInt64?> {
    let first = loop.makePromise(of: UInt64?.self)
    send(first, since: now())
    return first.futureResult
  }

  private func send(_ first: EventLoopPromise<UInt64?>, since begin: UInt64) {
    guard now() - begin < Self.patience else { return first.succeed(nil) }
    create().whenSuccess { first.succeed(now() - begin) }
    let next = loop.assumeIsolated().scheduleTask(in: Self.pause) { self.send(first, since: begin) }
    first.futureResult.whenComplete { _ in next.cancel() }
  }
}
