package import NIOCore

/// What happens to the frames of the side group. The events of one peer arrive in order.
package enum SideEvent: Sendable {
  /// The payloads of frames, in the order in which the peer sent them.
  case frames(peer: UInt64, [[UInt8]])
  /// A link closed, so frames from or to that peer may be lost.
  case closed(peer: UInt64)
  /// Frames were not sent, for lack of a link or of room.
  case dropped(peer: UInt64, frames: Int)
}

/// The links of a node whose two groups of frames belong to two event loops.
///
/// The *main* links are `PeerLinks` on the first loop. Frames of the side group take a second
/// connection, the *side link*, which the second loop serves itself, so they wake no other thread.
/// They take the main link while there is no side link.
///
/// Either way, a frame of the side group is delivered only after the main loop has handled all
/// frames that its sender queued before it, and has run the tasks that it started for them. See
/// `StampGate`.
package final class SplitLinks: Sendable {
  /// The groups of the side group's frames on a main link, and of stamps.
  static let sideGroup: UInt8 = 1
  static let stampGroup: UInt8 = 2

  private let main: PeerLinks
  private let side: PeerLinks
  private let peers: SplitPeers

  /// Creates links that neither dial nor listen yet. The parameters are those of `PeerLinks`.
  /// - Parameters:
  ///   - onEvent: gets the events of the main links on `loop`, without those of the side group.
  ///   - onSideEvent: gets its events on `sideLoop`.
  package init(
    identity: NodeIdentity, loop: any EventLoop, sideLoop: any EventLoop,
    limits: LinkLimits = LinkLimits(), random: any RandomNumberGenerator & Sendable,
    greeting: @escaping @Sendable () -> [UInt8],
    admit: @escaping @Sendable (_ keyDigest: [UInt8], _ greeting: [UInt8]) -> PeerAdmission,
    onEvent: @escaping @Sendable (LinkEvent) -> Void,
    onSideEvent: @escaping @Sendable (SideEvent) -> Void
  ) throws {
    // As much as the side group may queue on a main link.
    var sideLimits = limits
    sideLimits.queueBytes /= 2
    sideLimits.queueFrames /= 2
    sideLimits.frameBytes += SplitPeers.stampBytes
    var random = random
    let peers = SplitPeers(
      loop: loop, sideLoop: sideLoop, firstStamp: random.next() >> 1,
      waitingLimit: sideLimits.queueBytes, onEvent: onEvent, onSideEvent: onSideEvent)
    let side = try PeerLinks(
      identity: identity, group: sideLoop, role: .side, limits: sideLimits, random: random,
      greeting: { [0] }, admit: { key, _ in peers.admitToSide(key) }, onEvent: peers.handle(side:))
    main = try PeerLinks(
      identity: identity, group: loop, role: .main(passOn: side.adopt), limits: limits,
      random: random, greeting: greeting,
      admit: { key, greeting in
        let admission = admit(key, greeting)
        if case .accept(let peer) = admission { peers.note(key, of: peer) }
        return admission
      }, onEvent: peers.handle(main:))
    self.side = side
    self.peers = peers
    peers.attach(main: main, side: side)
  }

  /// Listens on one more address, for both kinds of links.
  @discardableResult
  package func listen(on address: HostPort) async throws -> HostPort {
    try await main.listen(on: address)
  }

  /// Sets the peers to keep links with.
  package func setPeers(_ targets: [PeerTarget]) { peers.set(targets) }

  /// Queues frames of group 0, which are sent together.
  package func send(_ frames: [LinkFrame], to peer: UInt64) { peers.send(frames, to: peer) }

  /// Queues frames of the side group.
  package func sendAside(_ payloads: [[UInt8]], to peer: UInt64) {
    peers.sendAside(payloads, to: peer)
  }

  /// Checks the key of every connection again.
  /// - Parameter isAllowed: runs on both event loops.
  package func revalidate(_ isAllowed: @escaping @Sendable (_ keyDigest: [UInt8]) -> Bool) {
    main.revalidate(isAllowed)
    side.revalidate(isAllowed)
  }

  /// Sends queued frames, and returns once everything is closed.
  package func shutdown() async {
    async let sideEnd: Void = side.shutdown()
    await main.shutdown()
    await sideEnd
    peers.detach()
  }

  /// The counters of all links.
  package var counters: LinkCounters { main.counters + side.counters }

  /// The counters of the side links alone.
  var sideCounters: LinkCounters { side.counters }
}

extension LinkCounters {
  fileprivate static func + (one: LinkCounters, other: LinkCounters) -> LinkCounters {
    var sum = one
    sum.framesSent += other.framesSent
    sum.framesReceived += other.framesReceived
    sum.bytesSent += other.bytesSent
    sum.bytesReceived += other.bytesReceived
    sum.framesDropped += other.framesDropped
    sum.dials += other.dials
    sum.opened += other.opened
    sum.closed.merge(other.closed, uniquingKeysWith: +)
    return sum
  }
}
