import Synchronization

/// A job that lasts as long as the agent or one of its roles. It gets what it reads and a clock,
/// never the whole node. `Services` lists them all.
package protocol NodeService: Sendable {
  /// Does the job, and returns soon after its task is cancelled.
  func run() async
  /// Releases what the service holds, after `run` has returned.
  func stop() async
}

extension NodeService {
  package func run() async {}
  package func stop() async {}
}

/// Services that start in order, and are cancelled and awaited in reverse. Unlike the group of
/// swift-service-lifecycle, it takes more services while it runs, and can be used again.
package final class ServiceStack: Sendable {
  private let running = Mutex<[(service: any NodeService, task: Task<Void, Never>)]>([])

  package init() {}

  package var isEmpty: Bool { running.withLock { $0.isEmpty } }

  /// Starts the services that are not nil.
  package func start(_ services: [(any NodeService)?]) {
    for case let service? in services {
      running.withLock { $0.append((service, Task { await service.run() })) }
    }
  }

  /// Cancels all at once, for a caller that cannot wait long for `stop`.
  package func cancel() { for (_, task) in running.withLock({ $0 }).reversed() { task.cancel() } }

  package func stop() async {
    while let (service, task) = running.withLock({ $0.popLast() }) {
      task.cancel()
      await task.value
      await service.stop()
    }
  }
}
