import CLinux
import Glibc
import NIOCore

/// Waits for many sockets at once with epoll; other threads wake it through an eventfd.
final class Poller: Sendable {
  struct Ready {
    var tag: UInt64
    var readable: Bool
    var writable: Bool
    var broken: Bool
    /// The peer sends nothing more.
    var ended: Bool
  }
  /// The tag of the event that wakes the loop.
  static let wakeupTag = UInt64.max

  private let handle: Int32
  private let wakeupHandle: Int32

  init() throws(IOError) {
    handle = epoll_create1(Int32(EPOLL_CLOEXEC))
    guard handle >= 0 else { throw IOError(errnoCode: errno, reason: "epoll_create1") }
    let event = eventfd(0, Int32(EFD_CLOEXEC) | Int32(EFD_NONBLOCK))
    // An error after all properties are set would also run `deinit`, and close the handle twice.
    guard event >= 0 else {
      let code = errno
      close(handle)
      throw IOError(errnoCode: code, reason: "eventfd")
    }
    wakeupHandle = event
    _ = add(wakeupHandle, EPOLLIN.rawValue, Self.wakeupTag)
  }

  deinit {
    close(wakeupHandle)
    close(handle)
  }

  /// Reports each change of a socket once, in both directions, until it is closed.
  func watch(_ socket: Socket, tag: UInt64) -> Bool {
    add(
      socket.handle,
      EPOLLIN.rawValue | EPOLLOUT.rawValue | EPOLLRDHUP.rawValue | CLINUX_EPOLL_EDGE, tag)
  }

  /// Watches a listener that several loops share: a waiting client wakes one of them.
  func watch(listener: Socket, tag: UInt64) -> Bool {
    add(listener.handle, EPOLLIN.rawValue | CLINUX_EPOLL_EXCLUSIVE, tag)
  }

  func unwatch(_ socket: Socket) {
    var event = epoll_event()
    epoll_ctl(handle, EPOLL_CTL_DEL, socket.handle, &event)
  }

  private func add(_ socket: Int32, _ events: UInt32, _ tag: UInt64) -> Bool {
    var event = epoll_event()
    event.events = events
    event.data.u64 = tag
    return epoll_ctl(handle, EPOLL_CTL_ADD, socket, &event) == 0
  }

  /// Wakes `wait` from another thread.
  func wakeUp() { eventfd_write(wakeupHandle, 1) }

  func clearWakeup() {
    var count: eventfd_t = 0
    eventfd_read(wakeupHandle, &count)
  }

  /// Waits for sockets to become ready.
  /// - Parameters:
  ///   - milliseconds: the longest wait; -1 for ever.
  ///   - events: receives the events; reused between calls.
  /// - Returns: the number of events.
  func wait(_ milliseconds: Int32, _ events: inout [epoll_event]) -> Int {
    max(0, Int(epoll_wait(handle, &events, Int32(events.count), milliseconds)))
  }
}

extension Poller.Ready {
  init(_ event: epoll_event) {
    let flags = event.events
    self.init(
      tag: event.data.u64, readable: flags & EPOLLIN.rawValue != 0,
      writable: flags & EPOLLOUT.rawValue != 0,
      broken: flags & (EPOLLERR.rawValue | EPOLLHUP.rawValue) != 0,
      ended: flags & EPOLLRDHUP.rawValue != 0)
  }
}
