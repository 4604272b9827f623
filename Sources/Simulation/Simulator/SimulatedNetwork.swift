// The simulated network.

import Membership
import Raft
import Replication

/// A frame in flight.
struct FrameInFlight {
  let from: NodeID
  /// The start of the sender that sent it.
  let boot: Int
  let frame: Frame
  /// The encoded frame, if the world encodes frames.
  let bytes: [UInt8]?
  /// The link's epoch when the frame was sent. A link that was closed since does not deliver it.
  let epoch: UInt64
}

/// Directed links between nodes, by their indexes in the world.
struct SimulatedNetwork {
  private struct Link {
    /// The number of cuts on this link; they may overlap.
    var cuts = 0
    var epoch: UInt64 = 0
    var lastDelivery: UInt64 = 0
  }
  // Never iterated: results must not depend on the order of a hash table.
  private var links: [Int: Link] = [:]

  private func key(_ from: Int, _ to: Int) -> Int { from << 20 | to }

  func isCut(_ from: Int, _ to: Int) -> Bool { (links[key(from, to)]?.cuts ?? 0) > 0 }
  func epoch(_ from: Int, _ to: Int) -> UInt64 { links[key(from, to)]?.epoch ?? 0 }

  mutating func cut(_ from: Int, _ to: Int) { links[key(from, to), default: Link()].cuts += 1 }

  mutating func restore(_ from: Int, _ to: Int) {
    links[key(from, to), default: Link()].cuts -= 1
  }

  /// Closes the connection between two nodes, in both directions.
  mutating func close(_ a: Int, _ b: Int) {
    links[key(a, b), default: Link()].epoch += 1
    links[key(b, a), default: Link()].epoch += 1
  }

  /// Returns the time of delivery; with `inOrder`, not before that of an earlier frame.
  mutating func arrival(_ from: Int, _ to: Int, at time: UInt64, inOrder: Bool) -> UInt64 {
    guard inOrder else { return time }
    let arrival = max(time, links[key(from, to)]?.lastDelivery ?? 0)
    links[key(from, to), default: Link()].lastDelivery = arrival
    return arrival
  }
}
