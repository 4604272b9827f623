import Basics
import Glibc
import NIOCore
import NIOPosix

/// A peer to dial, and the state of its outbound connection.
final class DialledPeer {
  enum State {
    /// Not dialled until the next `setPeers`.
    case idle
    case waiting(Scheduled<Void>)
    /// Connecting (nil), or connected.
    case connected(LinkHandler?)
  }

  let target: PeerTarget
  var state = State.idle
  /// Dials since the last link that lasted.
  var attempts = 0
  var openedAt: NIODeadline?
  /// From when a pause between two dials may be skipped again.
  var nextSkip = NIODeadline.distantPast

  init(_ target: PeerTarget) { self.target = target }
}

/// A wrapper for `any RandomNumberGenerator`, which does not conform to its own protocol.
private struct AnyGenerator: RandomNumberGenerator {
  var base: any RandomNumberGenerator

  mutating func next() -> UInt64 { base.next() }
}

/// The connections of a node's links: dialled, admitted, and waiting for admission.
///
/// Confined to one event loop, hence without locks. A peer has at most one inbound and one outbound
/// link, and each opened link ends with exactly one `closed` event.
final class LinkTable {
  let loop: any EventLoop
  let shared: LinkShared
  private let role: LinkRole
  private let tls: LinkTLS
  private var random: AnyGenerator
  private var peers: [UInt64: DialledPeer] = [:]
  private var inbound: [UInt64: LinkHandler] = [:]
  /// Inbound connections that wait for admission, oldest first.
  private var pendingConnections: [LinkHandler] = []
  private var listeners: [any Channel] = []
  /// All connections that are not closed yet, admitted or not.
  private var channels: [ObjectIdentifier: any Channel] = [:]
  private var isShutDown = false

  /// The payload bytes encoded into one write, about.
  static let batchBytes = 256 << 10

  init(
    loop: any EventLoop, role: LinkRole, shared: LinkShared, tls: LinkTLS,
    random: any RandomNumberGenerator & Sendable
  ) {
    self.loop = loop
    self.role = role
    self.shared = shared
    self.tls = tls
    self.random = AnyGenerator(base: random)
  }

  private var settings: [SocketOptions.Setting] {
    SocketOptions.connection(
      unacknowledgedTimeout: shared.limits.unacknowledgedTimeout)
  }

  // MARK: Listening

  func listen(on address: HostPort) -> EventLoopFuture<any Channel> {
    if isShutDown { return loop.makeFailedFuture(ChannelError.alreadyClosed) }
    let table = NIOLoopBound(self, eventLoop: loop)
    return ServerBootstrap(group: loop, childGroup: loop)
      .serverChannelOption(.backlog, value: 128)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelSettings(settings)
      .childChannelOption(.writeBufferWaterMark, value: Self.waterMark)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture { try table.value.accept(channel) }
      }
      .bind(to: address)
      .map { channel in
        table.value.listeners.append(channel)
        if table.value.isShutDown { channel.close(promise: nil) }
        return channel
      }
  }

  private func accept(_ channel: any Channel) throws {
    guard !isShutDown else { throw ChannelError.alreadyClosed }
    if pendingConnections.count >= shared.limits.pendingConnections {
      pendingConnections.first?.end(.tooManyPendingConnections)
    }
    let handler = LinkHandler(table: self, dialled: nil)
    if case .main(let passOn) = role {
      let reader = MarkerReader { [self] connection in
        pendingConnections.removeAll { $0 === handler }
        handler.abandon()
        passOn(connection)
      }
      try channel.pipeline.syncOperations.addHandler(reader)
    }
    try channel.pipeline.syncOperations.addHandlers([tls.serverHandler(), handler])
    pendingConnections.append(handler)
  }

  func adopt(_ connection: SideConnection) {
    guard !isShutDown else {
      Glibc.close(connection.socket)
      return
    }
    let table = NIOLoopBound(self, eventLoop: loop)
    ClientBootstrap(group: loop)
      .channelSettings(settings)
      .channelOption(.writeBufferWaterMark, value: Self.waterMark)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try channel.pipeline.syncOperations.addHandler(FirstBytesReader(connection.firstBytes))
          try table.value.accept(channel)
        }
      }
      .withConnectedSocket(connection.socket)
      .whenFailure { [shared] error in
        shared.countClosed(.failed(TransportError(error, subject: "a side link")))
      }
  }

  private static let waterMark = ChannelOptions.Types.WriteBufferWaterMark(
    low: batchBytes, high: 4 * batchBytes)

  static func name(of address: SocketAddress?) -> String {
    address.flatMap(HostPort.init)?.description ?? "an unknown address"
  }

  // MARK: Dialling

  func setPeers(_ targets: [PeerTarget]) {
    guard !isShutDown else { return }
    let wanted = Dictionary(targets.map { ($0.id, $0) }, uniquingKeysWith: { _, last in last })
    for (id, peer) in peers where wanted[id] != peer.target {
      peers[id] = nil
      stopDialling(peer, reason: .closedByOwner, afterWriting: true)
    }
    for target in wanted.values {
      let peer = peers[target.id] ?? DialledPeer(target)
      peers[target.id] = peer
      switch peer.state {
      case .connected: continue
      case .waiting(let timer): timer.cancel()
      case .idle: break
      }
      peer.attempts = 0
      dial(peer)
    }
  }

  private func stopDialling(_ peer: DialledPeer, reason: LinkCloseReason, afterWriting: Bool) {
    let state = peer.state
    peer.state = .idle
    switch state {
    case .idle: break
    case .waiting(let timer): timer.cancel()
    case .connected(let link): link?.end(reason, afterWriting: afterWriting)
    }
  }

  private func dial(_ peer: DialledPeer) {
    peer.attempts += 1
    peer.state = .connected(nil)
    shared.count { $0.dials += 1 }
    let table = NIOLoopBound(self, eventLoop: loop)
    let dialled = NIOLoopBound(peer, eventLoop: loop)
    ClientBootstrap(group: loop)
      .connectTimeout(TimeAmount(shared.limits.connectTimeout))
      .channelSettings(settings)
      .channelOption(.writeBufferWaterMark, value: Self.waterMark)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          try table.value.prepare(channel, for: dialled.value)
        }
      }
      .connect(to: peer.target.address)
      .assumeIsolated()
      .whenFailure { error in
        table.value.dialFailed(dialled.value, error)
      }
  }

  /// Returns whether the peer is still wanted, and its dial has no connection yet.
  private func isConnecting(_ peer: DialledPeer) -> Bool {
    if case .connected(nil) = peer.state { peers[peer.target.id] === peer } else { false }
  }

  private func prepare(_ channel: any Channel, for peer: DialledPeer) throws {
    // A host name with several addresses is dialled on several channels; the first to connect is
    // kept.
    guard !isShutDown, isConnecting(peer) else { throw ChannelError.alreadyClosed }
    let handler = LinkHandler(table: self, dialled: peer)
    if case .side = role { try channel.pipeline.syncOperations.addHandler(MarkerWriter()) }
    try channel.pipeline.syncOperations.addHandlers([
      tls.clientHandler(expecting: peer.target.keyDigest), handler,
    ])
  }

  private func dialFailed(_ peer: DialledPeer, _ error: any Error) {
    guard isConnecting(peer) else { return }
    let reason = LinkCloseReason.failed(
      TransportError(error, subject: peer.target.address.description))
    shared.countClosed(reason)
    shared.onEvent(
      .unreachable(peer: peer.target.id, reason: reason, attempt: peer.attempts))
    redial(peer)
  }

  /// Dials again: at once after a link that lasted, otherwise after a growing pause. Half of the
  /// pause is random, so that peers that lost each other at the same moment do not dial in step.
  private func redial(_ peer: DialledPeer) {
    let limits = shared.limits
    if let opened = peer.openedAt {
      peer.openedAt = nil
      let hasLasted = loop.now - opened >= TimeAmount(limits.backoffLimit)
      if hasLasted { peer.attempts = 0 }
    }
    var pause = Duration.zero
    if peer.attempts > 0 {
      let doubled = limits.backoff * (1 << min(peer.attempts - 1, 16))
      let whole = max(.milliseconds(1), min(doubled, limits.backoffLimit))
      let jitter = Int64.random(in: 0...whole.wholeMilliseconds * 500, using: &random)
      pause = whole / 2 + .microseconds(jitter)
    }
    let timer = loop.assumeIsolated().scheduleTask(in: TimeAmount(pause)) {
      [weak peer, weak self] in
      guard let self, let peer, case .waiting = peer.state else { return }
      self.dial(peer)
    }
    peer.state = .waiting(timer)
  }

  // MARK: What the connections report

  func handlerAdded(on channel: any Channel) {
    channels[ObjectIdentifier(channel)] = channel
  }

  func connected(_ handler: LinkHandler) {
    guard let peer = handler.dialled else { return }
    guard isConnecting(peer) else { return handler.end(.closedByOwner) }
    peer.state = .connected(handler)
  }

  func handlerRemoved(_ channel: any Channel) {
    channels[ObjectIdentifier(channel)] = nil
  }

  /// Records a link that both sides admitted.
  func opened(_ handler: LinkHandler, peer: UInt64) {
    shared.count { $0.opened += 1 }
    if let dialled = handler.dialled {
      dialled.openedAt = loop.now
      shared.open(peer)
      shared.onEvent(.opened(peer: peer, direction: .outbound))
    } else {
      pendingConnections.removeAll { $0 === handler }
      inbound[peer]?.end(.replaced)
      inbound[peer] = handler
      shared.onEvent(.opened(peer: peer, direction: .inbound))
      if let dialled = peers[peer] { skipPause(of: dialled) }
    }
  }

  /// Dials a peer that has just shown that it is there. Two peers whose links end at once must
  /// not keep each other dialling, so this is done rarely.
  private func skipPause(of peer: DialledPeer) {
    guard case .waiting(let timer) = peer.state, loop.now >= peer.nextSkip else { return }
    peer.nextSkip = loop.now + TimeAmount(shared.limits.backoffLimit)
    timer.cancel()
    dial(peer)
  }

  /// Records the end of a connection; `peer` is set if the link was open. Returns the frames still
  /// queued.
  func ended(_ handler: LinkHandler, peer: UInt64?, reason: LinkCloseReason) -> [LinkFrame] {
    shared.countClosed(reason)
    guard let dialled = handler.dialled else {
      pendingConnections.removeAll { $0 === handler }
      guard let peer else {
        shared.onEvent(.notAdmitted(from: handler.remote, reason: reason))
        return []
      }
      if inbound[peer] === handler { inbound[peer] = nil }
      shared.onEvent(.closed(peer: peer, direction: .inbound, reason: reason))
      return []
    }
    let id = dialled.target.id
    var waiting: [LinkFrame] = []
    if peer != nil {
      waiting = shared.close(id)
      reportDropped(id)
      shared.onEvent(.closed(peer: id, direction: .outbound, reason: reason))
    } else if reason != .refusedByPeer && reason != .closedByOwner && reason != .shutdown {
      shared.onEvent(.unreachable(peer: id, reason: reason, attempt: dialled.attempts))
    }
    if peers[id] === dialled, case .connected(let link?) = dialled.state, link === handler {
      redial(dialled)
    }
    return waiting
  }

  // MARK: Sending

  func offersSideLink(_ peer: UInt64) -> Bool {
    guard case .connected(let link?) = peers[peer]?.state else { return false }
    return link.agreedProtocol == LinkRole.sideProtocol
  }

  func flush(_ peer: UInt64) {
    reportDropped(peer)
    guard case .connected(let link?) = peers[peer]?.state, link.peer == peer else { return }
    while true {
      let frames = shared.take(peer, upTo: link.isWritable ? Self.batchBytes : 0)
      if frames.isEmpty { return }
      link.write(frames)
    }
  }

  private func reportDropped(_ peer: UInt64) {
    let dropped = shared.takeDropped(peer)
    guard dropped > 0 else { return }
    shared.count { $0.framesDropped += UInt64(dropped) }
    shared.onEvent(.dropped(peer: peer, frames: dropped))
  }

  /// Frees queue room after a write has reached the kernel or was lost with its connection.
  func written(_ handler: LinkHandler, bytes: Int, frames: Int) {
    // The writes of an older connection do not count in the current one's queue.
    guard let id = handler.peer, case .connected(let link?) = peers[id]?.state, link === handler
    else { return }
    shared.written(id, bytes: bytes, frames: frames)
  }

  // MARK: Closing

  func close(_ peer: UInt64) {
    if let dialled = peers[peer] {
      stopDialling(dialled, reason: .closedByOwner, afterWriting: false)
    }
    inbound[peer]?.end(.closedByOwner)
  }

  func revalidate(_ isAllowed: ([UInt8]) -> Bool) {
    for peer in peers.values where !isAllowed(peer.target.keyDigest) {
      stopDialling(peer, reason: .keyNotAllowed, afterWriting: true)
    }
    for link in inbound.values where !isAllowed(link.keyDigest) {
      link.end(.keyNotAllowed, afterWriting: true)
    }
  }

  func shutdown() -> EventLoopFuture<Void> {
    isShutDown = true
    for listener in listeners { listener.close(promise: nil) }
    for peer in peers.values { stopDialling(peer, reason: .shutdown, afterWriting: true) }
    for link in Array(inbound.values) + pendingConnections {
      link.end(.shutdown, afterWriting: true)
    }
    peers = [:]
    // Dials under way are closed as well; their promises fail and are ignored.
    for channel in channels.values where !channel.isActive { channel.close(promise: nil) }
    let ends = channels.values.map(\.closeFuture) + listeners.map(\.closeFuture)
    return .andAllComplete(ends, on: loop)
  }
}
