// Many watches of the same objects while clients change them: how many events a second arrive.

import NIOCore

#if canImport(Glibc)
  import Glibc
#endif

struct ObjectWatch: Sendable {
  /// The clients that change objects.
  var load: ObjectLoad
  var watches: Int

  /// Gives each watch a connection of its own.
  /// - Returns: The number of events, and the changes until all events had arrived.
  func run(on loop: any EventLoop) throws -> (events: Int, changes: ObjectLoad.Outcome) {
    let watchers = try (0..<watches).map {
      try GRPCConnection.connect(
        to: load.servers[$0 % load.servers.count], for: .watch, on: loop)
    }
    let received = try loop.submit { NIOLoopBound(ReceivedEvents(), eventLoop: loop) }.wait()
    loop.execute {
      for watcher in watchers {
        watcher.value.call(ObjectRequest.watch(load.prefix)) { received.value.take($0) }
      }
    }
    try wait(10, "not all watches began", on: loop) { received.value.begun == watches }
    var changes = try load.run(on: loop)
    let events = changes.round.committed * watches
    try wait(30, "not all events arrived", on: loop) { received.value.count >= events }
    changes.end = Moment()
    return (events, changes)
  }

  private func wait(
    _ seconds: UInt64, _ problem: String, on loop: any EventLoop,
    until condition: @escaping @Sendable () -> Bool
  ) throws {
    let end = now() + seconds * 1_000_000_000
    while try !loop.submit(condition).wait() {
      guard now() < end else { throw Usage("\(problem) within \(seconds) s") }
      usleep(1000)
    }
  }
}

/// What all watches have received, on their event loop.
private final class ReceivedEvents {
  private(set) var begun = 0
  private(set) var count = 0

  /// Takes a `WatchResponse`.
  func take(_ answer: Result<[UInt8], any Error>) {
    guard case .success(let message) = answer else { return }
    for field in ProtobufFields(message[...]) {
      if field.number == 3 { begun += 1 }
      if field.number == 11 { count += 1 }
    }
  }
}
