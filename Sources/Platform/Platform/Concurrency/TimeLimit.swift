import NIOCore
import NIOPosix

/// Runs operations that may hang.
package enum TimeLimit {
  /// Returns the result of `body`; nil after `limit`. `body` then continues, but is ignored.
  package static func run<Value: Sendable>(
    _ limit: Duration, _ body: @escaping @Sendable () async -> Value
  ) async -> Value? {
    await race(limit) { promise in
      Task { promise.succeed(await body()) }
    }
  }

  /// Does the same for a body that blocks its thread.
  package static func runBlocking<Value: Sendable>(
    _ limit: Duration, _ body: @escaping @Sendable () -> Value
  ) async -> Value? {
    await race(limit) { promise in
      NIOThreadPool.singleton.submit { _ in promise.succeed(body()) }
    }
  }

  private static func race<Value: Sendable>(
    _ limit: Duration, _ start: (EventLoopPromise<Value?>) -> Void
  ) async -> Value? {
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let promise = loop.makePromise(of: Value?.self)
    let timeout = loop.scheduleTask(in: .nanoseconds(Int64(clamping: limit.nanoseconds))) {
      promise.succeed(nil)
    }
    start(promise)
    defer { timeout.cancel() }
    return (try? await promise.futureResult.get()) ?? nil
  }
}
