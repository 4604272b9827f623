import Glibc

/// A thread for one piece of work that may block for good.
struct OwnThread<Value: Sendable>: Sendable {
  private let value = Shared<Value?>(nil)
  private let end = VersionSignal()

  /// Starts the work. Returns nil if the system has no thread left.
  init?(_ work: @escaping @Sendable () -> Value) {
    let body = DetachedWork { [value, end] in
      value.replace(by: work())
      end.raise()
    }
    guard body.start() else { return nil }
  }

  /// Returns nil if the limit passes or the task is cancelled first.
  func result(within limit: Duration) async -> Value? {
    await end.wait(above: 0, timeout: limit)
    return value.value
  }
}

private final class DetachedWork {
  let work: @Sendable () -> Void

  init(_ work: @escaping @Sendable () -> Void) { self.work = work }

  func start() -> Bool {
    let retained = Unmanaged.passRetained(self)
    var thread = pthread_t()
    let code = pthread_create(
      &thread, nil,
      { argument in
        if let argument { Unmanaged<DetachedWork>.fromOpaque(argument).takeRetainedValue().work() }
        return nil
      }, retained.toOpaque())
    if code == 0 { pthread_detach(thread) } else { retained.release() }
    return code == 0
  }
}
