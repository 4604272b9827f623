// A proxy thread as other threads see it: they queue a command and wake it.
//
// The loop that wakes first accepts all waiting clients, so a burst would stay on one processor
// while another idles. So a loop with more clients than another hands over those that it accepts.

import Basics
import NIOCore
import NIOPosix
import Synchronization

/// The handle through which other threads command a loop.
final class ProxyLoop: Sendable {
  enum Command: Sendable {
    case listen(Socket)
    /// Serves a client that another loop accepted.
    case serve(Socket)
    /// Closes the connections to a server that have received nothing since the given time.
    case closeConnections(BackendTable.ID, heardBefore: Instant)
    case closeQuietConnections
    case stop
  }

  private let poller: Poller
  private let mailbox = Mutex(Mailbox())
  /// The number of clients that it serves or was given.
  let load = Atomic<Int>(0)

  private struct Mailbox {
    var commands: [Command] = []
    var isOver = false
  }

  /// Runs on one thread of the pool until it is told to stop.
  /// - Parameter onEnd: called on that thread once everything is closed.
  init(_ shared: ProxyShared, on threads: NIOThreadPool, onEnd: @escaping @Sendable () -> Void)
    throws(IOError)
  {
    poller = try Poller()
    threads.submit { [self] _ in
      let carrier = ProxyReactor(shared, poller, self)
      while carrier.runOnce(commands: { mailbox.withLock { exchange(&$0.commands, []) } }) {}
      let unread = mailbox.withLock { mailbox in
        mailbox.isOver = true
        return exchange(&mailbox.commands, [])
      }
      for case .serve(let client) in unread { client.close() }
      onEnd()
    }
  }

  /// Queues a command; commands run in the order of sending.
  /// - Returns: false if the loop has ended and ignores the command.
  @discardableResult
  func send(_ command: Command) -> Bool {
    let isTaken = mailbox.withLock { mailbox in
      if !mailbox.isOver { mailbox.commands.append(command) }
      return !mailbox.isOver
    }
    if isTaken { poller.wakeUp() }
    return isTaken
  }
}

/// Replaces a value and returns the old one.
func exchange<Value>(_ place: inout Value, _ value: Value) -> Value {
  defer { place = value }
  return place
}
