import NIOCore
import NIOSSL
import Synchronization

/// The mutual-TLS links between control-plane nodes.
///
/// Every node listens, and dials each of its peers. It sends on the connections that it dialled and
/// receives on those that its peers dialled. So each ordered pair of nodes has one connection, no
/// tie-break is needed, and both ends notice a lost connection at once. All state lives on one
/// event loop; callers share only the outgoing queues, behind one lock, and a burst of sends costs
/// one hop and one flush.
///
/// Links never resend: frames queued on a connection that broke are lost, and the protocol above
/// repeats them. Frames of one connection arrive whole and in order, and none arrives from a
/// connection that was replaced. Before admission only one small greeting is read. Memory per peer
/// is bounded. The key is checked on every new connection.
final class PeerLinks: Sendable {
  private let loop: any EventLoop
  private let table: NIOLoopBoundBox<LinkTable>
  private let shared: LinkShared

  /// Creates links that neither dial nor listen yet.
  ///
  /// - Parameters:
  ///   - identity: this node's key and certificate.
  ///   - group: one of its event loops runs all links.
  ///   - role: what they are for.
  ///   - limits: the limits.
  ///   - random: for the jitter between redials only.
  ///   - greeting: returns the bytes that open a connection, not empty; called for each connection.
  ///   - admit: decides on a peer's key (SHA-256 of its SubjectPublicKeyInfo) and greeting, on both
  ///     sides.
  ///   - onEvent: receives the events. All three closures run on the event loop and must be fast.
  /// - Throws: the TLS library's error about the identity.
  init(
    identity: NodeIdentity, group: any EventLoopGroup, role: LinkRole = .plain,
    limits: LinkLimits = LinkLimits(), random: any RandomNumberGenerator & Sendable,
    greeting: @escaping @Sendable () -> [UInt8],
    admit: @escaping @Sendable (_ keyDigest: [UInt8], _ greeting: [UInt8]) -> PeerAdmission,
    onEvent: @escaping @Sendable (LinkEvent) -> Void
  ) throws {
    let loop = group.next()
    let shared = LinkShared(limits: limits, greeting: greeting, admit: admit, onEvent: onEvent)
    let tls = try LinkTLS(identity: identity, role: role)
    self.loop = loop
    self.shared = shared
    table = .makeBoxSendingValue(
      LinkTable(loop: loop, role: role, shared: shared, tls: tls, random: random), eventLoop: loop)
  }

  /// Listens on one more address.
  ///
  /// - Parameter address: with port 0 the system chooses one.
  /// - Returns: the address with the actual port.
  /// - Throws: `TransportError`, which names the address.
  @discardableResult
  func listen(on address: HostPort) async throws -> HostPort {
    do {
      let channel = try await loop.flatSubmit { [table] in table.value.listen(on: address) }.get()
      return channel.localAddress.flatMap(HostPort.init) ?? address
    } catch {
      throw TransportError(error, subject: address.description)
    }
  }

  /// Takes a connection that other links have accepted.
  @Sendable func adopt(_ connection: SideConnection) {
    loop.execute { [table] in table.value.adopt(connection) }
  }

  /// Returns whether a peer has agreed to side links on its open outbound link. Must be called on
  /// the event loop.
  func offersSideLink(_ peer: UInt64) -> Bool { table.value.offersSideLink(peer) }

  /// Sets the peers to keep links with.
  ///
  /// New peers are dialled, and so are peers with a new address or key. Links to removed peers
  /// close once queued frames are sent. Pending redials happen at once.
  func setPeers(_ targets: [PeerTarget]) {
    loop.execute { [table] in table.value.setPeers(targets) }
  }

  /// Queues one frame. Without an open link or room it is dropped, and an event reports that.
  func send(_ frame: LinkFrame, to peer: UInt64) {
    send([frame], to: peer)
  }

  /// Queues frames that are sent together, in order. Those that do not fit are dropped, and an
  /// event reports that.
  func send(_ frames: [LinkFrame], to peer: UInt64) {
    guard !frames.isEmpty else { return }
    if shared.enqueue(frames, for: peer) {
      loop.execute { [table] in table.value.flush(peer) }
    }
  }

  /// Closes a peer's links, both ways, without sending queued frames. The peer is not dialled again
  /// until the next `setPeers`.
  func close(_ peer: UInt64) {
    loop.execute { [table] in table.value.close(peer) }
  }

  /// Checks the key of every connection again. Connections with a key that is not allowed close
  /// once queued frames are sent, and are not dialled again until the next `setPeers`.
  ///
  /// - Parameter isAllowed: receives the SHA-256 of a SubjectPublicKeyInfo; runs on the event loop.
  func revalidate(_ isAllowed: @escaping @Sendable (_ keyDigest: [UInt8]) -> Bool) {
    loop.execute { [table] in table.value.revalidate(isAllowed) }
  }

  /// Stops listening and dialling, sends queued frames, and returns once everything is closed. The
  /// links cannot be used afterwards.
  func shutdown() async {
    // The future cannot fail: it ignores how each channel ended.
    try? await loop.flatSubmit { [table] in table.value.shutdown() }.get()
  }

  /// The counters so far.
  var counters: LinkCounters { shared.counters.withLock { $0 } }
}

/// The state that callers and the event loop share.
final class LinkShared: Sendable {
  let limits: LinkLimits
  let greeting: @Sendable () -> [UInt8]
  let admit: @Sendable ([UInt8], [UInt8]) -> PeerAdmission
  let onEvent: @Sendable (LinkEvent) -> Void
  let counters = Mutex(LinkCounters())
  /// The queues of the peers with an open outbound link.
  private let queues = Mutex<Queues>(Queues())

  private struct Queues {
    var open: [UInt64: OutboundQueue] = [:]
    /// Frames dropped for lack of an open link and not yet reported.
    var dropped: [UInt64: Int] = [:]
  }

  init(
    limits: LinkLimits, greeting: @escaping @Sendable () -> [UInt8],
    admit: @escaping @Sendable ([UInt8], [UInt8]) -> PeerAdmission,
    onEvent: @escaping @Sendable (LinkEvent) -> Void
  ) {
    self.limits = limits
    self.greeting = greeting
    self.admit = admit
    self.onEvent = onEvent
  }

  /// Queues frames; returns whether the caller must flush.
  func enqueue(_ frames: [LinkFrame], for peer: UInt64) -> Bool {
    queues.withLock { queues in
      if queues.open[peer] != nil { return queues.open[peer]!.enqueue(frames) }
      let before = queues.dropped[peer, default: 0]
      queues.dropped[peer] = before + frames.count
      return before == 0
    }
  }

  func open(_ peer: UInt64) {
    queues.withLock { $0.open[peer] = OutboundQueue(limits: limits) }
  }

  /// Removes a peer's queue and returns the frames left in it.
  func close(_ peer: UInt64) -> [LinkFrame] {
    queues.withLock { queues in
      guard var queue = queues.open.removeValue(forKey: peer) else { return [] }
      queues.dropped[peer, default: 0] += queue.takeDropped()
      return queue.take(upTo: .max)
    }
  }

  /// Removes and returns the next frames for a peer.
  func take(_ peer: UInt64, upTo limit: Int) -> [LinkFrame] {
    queues.withLock { $0.open[peer]?.take(upTo: limit) ?? [] }
  }

  /// Returns the number of frames dropped for a peer since the last call.
  func takeDropped(_ peer: UInt64) -> Int {
    queues.withLock { queues in
      let closed = queues.dropped.removeValue(forKey: peer) ?? 0
      return closed + (queues.open[peer]?.takeDropped() ?? 0)
    }
  }

  func written(_ peer: UInt64, bytes: Int, frames: Int) {
    queues.withLock { $0.open[peer]?.written(bytes: bytes, frames: frames) }
  }

  func count(_ change: (inout LinkCounters) -> Void) {
    counters.withLock { change(&$0) }
  }

  func countClosed(_ reason: LinkCloseReason) {
    count { $0.closed[reason.label, default: 0] += 1 }
  }
}

/// The TLS contexts of a node's links, created once.
struct LinkTLS: Sendable {
  let server: NIOSSLContext
  let client: NIOSSLContext
  let verifyClient:
    @Sendable ([NIOSSLCertificate], EventLoopPromise<NIOSSLVerificationResult>) -> Void

  init(identity: NodeIdentity, role: LinkRole) throws {
    // The server accepts any key: `admit` decides by key and greeting, after the handshake.
    var serverTLS = try TLSSettings.server(identity: identity, clientCertificates: .required)
    serverTLS.configuration.shutdownTimeout = .seconds(1)
    var clientTLS = try TLSSettings.client(identity: identity) { _ in false }
    clientTLS.configuration.shutdownTimeout = .seconds(1)
    if case .main = role {
      serverTLS.configuration.applicationProtocols = [LinkRole.sideProtocol]
      clientTLS.configuration.applicationProtocols = [LinkRole.sideProtocol]
    }
    server = try NIOSSLContext(configuration: serverTLS.configuration)
    client = try NIOSSLContext(configuration: clientTLS.configuration)
    verifyClient = serverTLS.verify
  }

  func serverHandler() -> NIOSSLServerHandler {
    NIOSSLServerHandler(context: server, customVerificationCallback: verifyClient)
  }

  func clientHandler(expecting keyDigest: [UInt8]) throws -> NIOSSLClientHandler {
    try NIOSSLClientHandler(
      context: client, serverHostname: nil,
      customVerificationCallback: TLSSettings.pinning { $0 == keyDigest })
  }
}
