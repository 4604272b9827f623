// Stores checkpoints of the state, as `StoredStates` decides, and encodes them on another thread.

import EventLog
import Membership
import NIOCore
import NIOPosix
import Raft
import Replay

/// Writes checkpoints. Confined to the replica's event loop.
final class Checkpoints {
  private let log: EventLog
  private let loop: any EventLoop
  private var states: StoredStates
  private var isBusy = false

  /// - Parameter restored: the checkpoint that the node started from.
  init(log: EventLog, loop: any EventLoop, restored: Checkpoint?) {
    self.log = log
    self.loop = loop
    // If the last permanent checkpoint cannot be found, the next one is written a little early. An
    // index above the commit index comes from a damaged page and does not count.
    let kept = (try? log.checkpointIndex(atOrBefore: log.hardState.commit)) ?? nil
    states = StoredStates(after: restored, kept: kept ?? 0)
  }

  /// Stores a checkpoint of `cluster` if one is due. Called after events were applied.
  func storeIfDue(_ cluster: Cluster) {
    guard !isBusy, states.isDue(at: cluster.lastIndex) else { return }
    isBusy = true
    let currentStates = states
    let boundSelf = NIOLoopBound(self, eventLoop: loop)
    NIOThreadPool.singleton.runIfActive(eventLoop: loop) {
      var states = currentStates
      let writes = states.store(cluster)
      return (states, writes)
    }
    .assumeIsolated()
    .whenComplete { result in
      boundSelf.value.isBusy = false
      guard case .success(let (states, writes)) = result else { return }
      boundSelf.value.states = states
      // Errors are ignored here: appends meet a full or failing disk, too.
      boundSelf.value.log.submit(LogWrite(checkpoint: writes.kept, newest: writes.newest))
    }
  }
}
