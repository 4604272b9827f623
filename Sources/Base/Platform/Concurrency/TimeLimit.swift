import Basics
import NIOCore
import NIOPosix

/// Runs operations that may hang.
package enum TimeLimit {
  /// Returns the result of `body`; nil after `limit`. `body` then continues, but is ignored.
  package static func run<Value: Sendable>(
    _ limit: Duration, _ body: @escaping @Sendable () async -> Value
  ) async -> Value? {
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let promise = loop.makePromise(of: Value?.self)
    let timeout = loop.scheduleTask(in: .nanoseconds(Int64(clamping: limit.nanoseconds))) {
      promise.succeed(nil)
    }
    Task { promise.succeed(await body()) }
    defer { timeout.cancel() }
    // The promise never fails.
    return (try? await promise.futureResult.get()) ?? nil
  }

  /// Returns the result of `body`, or cancels it after `limit`.
  /// - Parameter subject: who does not answer then.
  package static func require<Value: Sendable>(
    _ limit: Duration, of subject: String, _ body: @escaping @Sendable () async throws -> Value
  ) async throws -> Value {
    let task = Task { try await body() }
    defer { task.cancel() }
    guard let result = await run(limit, { await task.result }) else {
      throw Failure("\(subject) does not answer in time", .timedOut)
    }
    return try result.get()
  }

  /// Like `run`, for a body that blocks its thread.
  /// - Parameter subject: what it waits for. While one such body hangs, no other begins.
  package static func runBlocking<Value: Sendable>(
    _ limit: Duration, for subject: String, _ body: @escaping @Sendable () -> Value
  ) async -> Value? {
    // The body cannot throw, so an error means that there is no answer.
    try? await LocalMachine.read(subject, within: limit) { _ in body() }
  }
}
