import NIOCore
import Synchronization

/// Chooses the link for each frame of `SplitLinks`, and orders the frames that arrive.
///
/// Frames are queued, and events are handed to the side loop, while the one lock is held. So the
/// order of the lock is the order on the links, and that of the side loop's tasks.
final class SplitPeers: Sendable {
  static let stampBytes = 8

  private struct Peer {
    /// The key with which a main link was last admitted.
    var key: [UInt8] = []
    var mainLinks: Set<LinkDirection> = []
    /// Whether the outbound main link is open, and leads to a node that has side links.
    var takesStamps = false
    /// Whether the outbound side link is open.
    var hasSideLink = false
    /// The last one that was sent.
    var stamp: UInt64 = 0
    var gate = StampGate()
  }

  private struct State {
    var links: (main: PeerLinks, side: PeerLinks)?
    var targets: [PeerTarget] = []
    var peers: [UInt64: Peer] = [:]
    var nextStamp: UInt64

    /// Queues frames on a main link, and a stamp after them.
    mutating func sendOnMain(_ frames: [LinkFrame], to peer: UInt64) {
      var frames = frames
      if peers[peer]?.takesStamps == true {
        peers[peer]?.stamp = nextStamp
        frames.append(LinkFrame(group: SplitLinks.stampGroup, payload: bytes(of: nextStamp)))
        nextStamp += 1
      }
      links?.main.send(frames, to: peer)
    }

    /// A side link is dialled for as long as its main link is open.
    func dialSideLinks() {
      links?.side.setPeers(targets.filter { peers[$0.id]?.takesStamps == true })
    }
  }

  private let state: Mutex<State>
  private let loop: any EventLoop
  private let sideLoop: any EventLoop
  private let waitingLimit: Int
  private let onEvent: @Sendable (LinkEvent) -> Void
  private let onSideEvent: @Sendable (SideEvent) -> Void

  /// - Parameters:
  ///   - firstStamp: a random one, so that no frame passes with the stamps of another process.
  ///   - waitingLimit: the most bytes of one peer that wait for their stamp.
  init(
    loop: any EventLoop, sideLoop: any EventLoop, firstStamp: UInt64, waitingLimit: Int,
    onEvent: @escaping @Sendable (LinkEvent) -> Void,
    onSideEvent: @escaping @Sendable (SideEvent) -> Void
  ) {
    state = Mutex(State(nextStamp: firstStamp))
    self.loop = loop
    self.sideLoop = sideLoop
    self.waitingLimit = waitingLimit
    self.onEvent = onEvent
    self.onSideEvent = onSideEvent
  }

  func attach(main: PeerLinks, side: PeerLinks) { state.withLock { $0.links = (main, side) } }

  /// Lets go of the links, which refer to this object.
  func detach() { state.withLock { $0.links = nil } }

  func set(_ targets: [PeerTarget]) {
    state.withLock { state in
      state.targets = targets
      state.links?.main.setPeers(targets)
      state.dialSideLinks()
    }
  }

  // MARK: Admission

  func note(_ key: [UInt8], of peer: UInt64) {
    state.withLock { $0.peers[peer, default: Peer()].key = key }
  }

  /// Accepts only the key of an open main link, about which the owner has decided.
  func admitToSide(_ key: [UInt8]) -> PeerAdmission {
    let peer = state.withLock { state in
      state.peers.first { $0.value.key == key && !$0.value.mainLinks.isEmpty }?.key
    }
    return peer.map { .accept(peer: $0) } ?? .refuse(reply: [0], reason: "it has no main link")
  }

  // MARK: Sending

  func send(_ frames: [LinkFrame], to peer: UInt64) {
    guard !frames.isEmpty else { return }
    state.withLock { $0.sendOnMain(frames, to: peer) }
  }

  func sendAside(_ payloads: [[UInt8]], to id: UInt64) {
    guard !payloads.isEmpty else { return }
    state.withLock { state in
      guard let peer = state.peers[id], peer.takesStamps, peer.hasSideLink else {
        let frames = payloads.map { LinkFrame(group: SplitLinks.sideGroup, payload: $0) }
        return state.sendOnMain(frames, to: id)
      }
      let stamp = bytes(of: peer.stamp)
      state.links?.side.send(payloads.map { LinkFrame(payload: $0 + stamp) }, to: id)
    }
  }

  // MARK: The events of the main links

  @Sendable func handle(main event: LinkEvent) {
    switch event {
    case .frames(let peer, let frames):
      let isAside = { (frame: LinkFrame) in
        frame.group == SplitLinks.sideGroup || frame.group == SplitLinks.stampGroup
      }
      let own = frames.filter { !isAside($0) }
      let aside = frames.filter(isAside)
      if !own.isEmpty { onEvent(.frames(peer: peer, own)) }
      if !aside.isEmpty { afterOwner { self.pass(aside, of: peer, &$0) } }
    case .opened(let peer, let direction):
      noteMainLink(of: peer, direction, isOpen: true)
      onEvent(event)
      if direction == .inbound { afterOwner { $0.peers[peer]?.gate.forgetStamps() } }
    case .closed(let peer, let direction, _):
      noteMainLink(of: peer, direction, isOpen: false)
      onEvent(event)
      afterOwner { _ in self.tell(.closed(peer: peer)) }
    case .dropped(let peer, let count): tell(.dropped(peer: peer, frames: count))
    case .refused, .unreachable, .notAdmitted: onEvent(event)
    }
  }

  /// Does something after the tasks that the owner has started on the main loop.
  private func afterOwner(_ step: @escaping @Sendable (inout State) -> Void) {
    loop.execute { self.state.withLock { step(&$0) } }
  }

  private func noteMainLink(of id: UInt64, _ direction: LinkDirection, isOpen: Bool) {
    state.withLock { state in
      if isOpen {
        state.peers[id]?.mainLinks.insert(direction)
      } else {
        state.peers[id]?.mainLinks.remove(direction)
      }
      guard direction == .outbound else { return }
      let takesStamps = isOpen && state.links?.main.offersSideLink(id) == true
      state.peers[id]?.takesStamps = takesStamps
      if takesStamps { state.sendOnMain([], to: id) }
      state.dialSideLinks()
    }
  }

  private func pass(_ frames: [LinkFrame], of peer: UInt64, _ state: inout State) {
    var payloads: [[UInt8]] = []
    for frame in frames {
      if frame.group == SplitLinks.sideGroup {
        state.peers[peer]?.gate.forgetStamps()
        payloads.append(frame.payload)
      } else if let stamp = stamp(endingIn: frame.payload) {
        payloads += state.peers[peer]?.gate.reach(stamp) ?? []
      }
    }
    if !payloads.isEmpty { tell(.frames(peer: peer, payloads)) }
  }

  // MARK: The events of the side links

  @Sendable func handle(side event: LinkEvent) {
    state.withLock { state in
      switch event {
      case .frames(let peer, let frames): receive(frames, of: peer, &state)
      case .opened(let peer, let direction):
        if direction == .outbound { state.peers[peer]?.hasSideLink = true }
      case .closed(let peer, let direction, _):
        if direction == .outbound {
          state.peers[peer]?.hasSideLink = false
        } else {
          state.peers[peer]?.gate.dropWaiting()
        }
        tell(.closed(peer: peer))
      case .dropped(let peer, let count): tell(.dropped(peer: peer, frames: count))
      // The frames take the main link meanwhile, and the counters have the reason.
      case .refused, .unreachable, .notAdmitted: break
      }
    }
  }

  private func receive(_ frames: [LinkFrame], of peer: UInt64, _ state: inout State) {
    var payloads: [[UInt8]] = []
    var isBroken = false
    for frame in frames {
      guard let stamp = stamp(endingIn: frame.payload) else {
        isBroken = true
        break
      }
      let payload = Array(frame.payload.dropLast(Self.stampBytes))
      payloads += state.peers[peer]?.gate.receive(payload, stamp: stamp) ?? []
    }
    if !payloads.isEmpty { tell(.frames(peer: peer, payloads)) }
    guard isBroken || state.peers[peer]?.gate.waitingBytes ?? 0 > waitingLimit else { return }
    state.links?.side.close(peer)
    state.dialSideLinks()
  }

  /// On the side loop, too, it is a task: that follows the tasks which the owner has started there.
  private func tell(_ event: SideEvent) { sideLoop.execute { self.onSideEvent(event) } }
}

private func bytes(of stamp: UInt64) -> [UInt8] {
  (0..<SplitPeers.stampBytes).reversed().map { UInt8(truncatingIfNeeded: stamp >> (8 * $0)) }
}

private func stamp(endingIn payload: [UInt8]) -> UInt64? {
  guard payload.count >= SplitPeers.stampBytes else { return nil }
  return payload.suffix(SplitPeers.stampBytes).reduce(0) { $0 << 8 | UInt64($1) }
}
