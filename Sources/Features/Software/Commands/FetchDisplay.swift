import Basics
import Glibc
import Kubernetes
import Membership
import Platform
import Projections

/// Shows how far a download is. Ctrl-C ends curl, too.
enum FetchDisplay {
  static func run<Value: Sendable>(
    _ fetch: @escaping @Sendable (@escaping FetchProgress.Handler) async throws -> Value
  ) async throws -> Value {
    let interruption = await InterruptSignals()
    let showsBar = isatty(STDERR_FILENO) == 1
    defer { if showsBar { Terminal.showStatus("") } }
    return try await withThrowingTaskGroup(of: Value?.self) { tasks in
      tasks.addTask {
        try await fetch { progress in
          if showsBar { return Terminal.showStatus(progress.bar) }
          if progress.bytes == 0 { Terminal.note(progress.line) }
        }
      }
      tasks.addTask {
        _ = await interruption.waitForSignal()
        return nil
      }
      defer { tasks.cancelAll() }
      guard let value = try await tasks.next() ?? nil else {
        throw Failure("interrupted: the same command goes on from here", .timedOut)
      }
      return value
    }
  }

  /// Has Ctrl-C end the command again, after a fetch.
  static func restoreSignals() {
    for number in [SIGINT, SIGTERM, SIGHUP] { signal(number, SIG_DFL) }
  }
}

extension FetchDisplay {
  /// Returns the path of a tool, after fetching it if necessary.
  static func tool(_ pin: Pin, from source: String?, into store: ProgramStore) async throws
    -> String
  {
    let tools = try store.tools(pin)
    if let path = store.path(ofAny: tools) { return path }
    var source = try ProgramSource(source ?? "", into: store)
    source.warn = { Terminal.note("warning: " + $0) }
    defer { restoreSignals() }
    return try await run { [source] in try await source.fetch(oneOf: tools, progress: $0) }
  }
}
