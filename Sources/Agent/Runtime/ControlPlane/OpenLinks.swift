import Basics
package import Membership
import Platform
import Synchronization

/// The peers with an open link from this node, and when each last sent a frame.
package final class OpenLinks: Sendable {
  private let links = Mutex<[NodeID: Instant]>([:])

  /// Returns the peers with an open link from this node.
  /// - Parameter respondingOnly: leaves out peers that sent nothing for 3 s, like a machine that
  ///   hangs. Only voters can rely on it: without a leader they ask one another for votes more
  ///   often than that.
  package func peers(respondingOnly: Bool) -> Set<NodeID> {
    let now = MonotonicClock.now()
    return Set(
      links.withLock { links in
        links.filter { !respondingOnly || now < $0.value + .seconds(3) }.keys
      })
  }

  /// Records that the link to a peer opened or closed.
  func note(to peer: NodeID, isOpen: Bool) {
    links.withLock { $0[peer] = isOpen ? MonotonicClock.now() : nil }
  }

  /// Records that a peer sent frames.
  func noteFrames(of peer: NodeID) {
    let now = MonotonicClock.now()
    links.withLock { links in if links[peer] != nil { links[peer] = now } }
  }
}
