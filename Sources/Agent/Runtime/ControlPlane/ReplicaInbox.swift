import NIOCore
import Replication
import Synchronization

/// The queue of inputs for the replica, which its event loop empties at once.
final class ReplicaInbox: Sendable {
  private struct State {
    var inputs: [ReplicaInput] = []
    var scheduled = false
    var run: (@Sendable () -> Void)?
  }
  private let state = Mutex(State())
  private let loop: any EventLoop
  private let malformed = Atomic<UInt64>(0)

  init(loop: any EventLoop) { self.loop = loop }

  /// Counts a malformed frame and returns their number.
  func countMalformed() -> UInt64 { malformed.add(1, ordering: .relaxed).newValue }
  var malformedFrames: UInt64 { malformed.load(ordering: .relaxed) }

  func post(_ inputs: [ReplicaInput]) {
    guard !inputs.isEmpty else { return }
    let wake = state.withLock { state -> (@Sendable () -> Void)? in
      state.inputs += inputs
      guard !state.scheduled, let run = state.run else { return nil }
      state.scheduled = true
      return run
    }
    if let wake { loop.execute(wake) }
  }

  func attach(_ run: @escaping @Sendable () -> Void) {
    state.withLock { $0.run = run }
  }

  func take() -> [ReplicaInput] {
    state.withLock { state in
      state.scheduled = false
      return exchange(&state.inputs, with: [])
    }
  }
}
