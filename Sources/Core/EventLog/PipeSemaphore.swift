import Basics
import Glibc

/// A counting semaphore with a timeout, made of a pipe: one byte per signal. A condition variable
/// would need a clock for its deadline.
struct PipeSemaphore: ~Copyable, Sendable {
  private let reading: Int32
  private let writing: Int32

  init() throws(LogError) {
    var ends: [Int32] = [-1, -1]
    guard pipe(&ends) == 0 else { throw .system("make", "a pipe") }
    for end in ends {
      _ = fcntl(end, F_SETFD, FD_CLOEXEC)
      _ = fcntl(end, F_SETFL, O_NONBLOCK)
    }
    reading = ends[0]
    writing = ends[1]
  }

  deinit {
    close(reading)
    close(writing)
  }

  func signal(times count: Int = 1) {
    // If the pipe is full, it holds enough signals.
    let bytes = [UInt8](repeating: 0, count: count)
    _ = write(writing, bytes, count)
  }

  /// Waits for signals and takes up to `count` of them; returns false if none arrives in time.
  /// - Parameter timeout: nil to wait without a limit.
  @discardableResult
  func wait(timeout: Duration? = nil, takes count: Int) -> Bool {
    let milliseconds = timeout.map { Int32(clamping: $0.wholeMilliseconds) } ?? -1
    var status = pollfd(fd: reading, events: Int16(POLLIN), revents: 0)
    guard poll(&status, 1, milliseconds) > 0 else { return false }
    var buffer = [UInt8](repeating: 0, count: count)
    // Another waiter may have been quicker. Callers then check their condition and wait again.
    return read(reading, &buffer, count) > 0
  }
}
