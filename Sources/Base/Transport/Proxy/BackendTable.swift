// The servers behind a proxy and their known health: a value without sockets or clocks, so that it
// can be tested on its own.
//
// Of two healthy servers drawn at random, a new client goes to the one with fewer connections. That
// is as even as comparing all of them, and clients do not rush to a server that just came back.
// Health only orders the attempts: if no server is healthy, all of them are tried. A removed server
// stays in the table until its last connection ends.

import Basics
import NIOCore

/// The servers of a proxy, and the choice of one for each client.
struct BackendTable {
  /// Identifies a server from its addition to its removal; never reused.
  typealias ID = UInt64

  struct Backend {
    let id: ID
    let name: HostPort
    /// Nil until the name is resolved.
    var address: SocketAddress?
    var isListed = true
    /// Nil while the server is considered healthy.
    var failure: BackendFailure?
    /// When it last recovered, and how often it failed again soon after recovering.
    var recoveredAt: Instant?
    var relapses = 0
    /// When it last answered a client.
    var lastAnswer = Instant.zero
    var connections = 0
    /// When the last check that it passed began.
    var lastPassed: Instant?
    /// Nil unless it failed its last check.
    var outage: BackendOutage?
  }

  struct BackendFailure {
    var why: String
    /// The server is not considered healthy before this time, whatever a check finds.
    var until: Instant
    var failedChecks = 0
  }

  /// A server that fails again within this time of its recovery is avoided for longer.
  private static let probation = Duration.seconds(10)
  private static let longestPenalty = Duration.seconds(8)

  private(set) var backends: [Backend] = []
  private var nextID: ID = 1
  private var random: UInt64
  private let prefersChecked: Bool

  /// - Parameters:
  ///   - seed: for the random choices.
  ///   - prefersChecked: whether a server that has passed a check goes before one that has had
  ///     none. An unready server greets clients too, and may take seconds to fail its first check.
  init(seed: UInt64, prefersChecked: Bool = false) {
    random = seed
    self.prefersChecked = prefersChecked
  }

  subscript(id: ID) -> Backend? { backends.first { $0.id == id } }

  var listed: [Backend] { backends.filter(\.isListed) }

  /// Replaces the list of servers. Duplicates count once; a server that is listed again keeps its
  /// state.
  /// - Returns: the added and the removed servers.
  mutating func setList(_ names: [HostPort]) -> (added: [ID], removed: [ID]) {
    var added: [ID] = []
    var removed: [ID] = []
    let wanted = Set(names)
    for index in backends.indices where backends[index].isListed {
      if wanted.contains(backends[index].name) { continue }
      backends[index].isListed = false
      removed.append(backends[index].id)
    }
    for name in names {
      if let index = backends.firstIndex(where: { $0.name == name }) {
        if backends[index].isListed { continue }
        backends[index].isListed = true
        added.append(backends[index].id)
      } else {
        backends.append(Backend(id: nextID, name: name, address: name.literal))
        added.append(nextID)
        nextID += 1
      }
    }
    forgetIdle()
    return (added, removed)
  }

  mutating func resolve(_ id: ID, to address: SocketAddress) {
    change(id) { $0.address = address }
  }

  /// Chooses a server for one attempt and counts it as a connection until `release`.
  /// - Parameter tried: the servers that this client has tried.
  mutating func take(except tried: [ID]) -> (id: ID, address: SocketAddress)? {
    var healthy: [Int] = []
    var unhealthy: [Int] = []
    for index in backends.indices {
      let backend = backends[index]
      guard backend.isListed, backend.address != nil, !tried.contains(backend.id) else { continue }
      if backend.failure == nil { healthy.append(index) } else { unhealthy.append(index) }
    }
    if prefersChecked, healthy.contains(where: { backends[$0].lastPassed != nil }) {
      healthy.removeAll { backends[$0].lastPassed == nil }
    }
    guard let index = lessLoaded(of: healthy.isEmpty ? unhealthy : healthy),
      let address = backends[index].address
    else { return nil }
    backends[index].connections += 1
    return (backends[index].id, address)
  }

  /// Returns whether a healthy server is left for a client.
  func hasHealthyBackend(except tried: [ID]) -> Bool {
    backends.contains {
      $0.isListed && $0.failure == nil && $0.address != nil && !tried.contains($0.id)
    }
  }

  /// Records that a connection to the server ended.
  mutating func release(_ id: ID) {
    change(id) { $0.connections -= 1 }
    forgetIdle()
  }

  /// Records that the server failed a client or a check.
  /// - Returns: whether it was considered healthy until now.
  mutating func failed(_ id: ID, why: String, byCheck: Bool, at now: Instant) -> Bool {
    var hasChanged = false
    change(id) { backend in
      if var failure = backend.failure {
        failure.why = why
        if byCheck { failure.failedChecks += 1 }
        backend.failure = failure
        return
      }
      hasChanged = true
      let isRelapse = backend.recoveredAt.map { now < $0 + Self.probation } ?? false
      backend.relapses = isRelapse ? min(backend.relapses + 1, 8) : 0
      let penalty =
        backend.relapses == 0
        ? Duration.zero : min(.milliseconds(500 << backend.relapses), Self.longestPenalty)
      backend.failure = BackendFailure(
        why: why, until: now + penalty, failedChecks: byCheck ? 1 : 0)
    }
    return hasChanged
  }

  /// Records that the server answered a client or a check.
  /// - Returns: whether it is considered healthy again.
  mutating func answered(_ id: ID, byCheck: Bool, at now: Instant) -> Bool {
    var hasChanged = false
    change(id) { backend in
      if !byCheck { backend.lastAnswer = now }
      // A server without its datastore still greets clients.
      guard byCheck || backend.outage == nil || backend.outage?.kind == .closed,
        let failure = backend.failure, now >= failure.until
      else { return }
      backend.failure = nil
      backend.recoveredAt = now
      hasChanged = true
    }
    return hasChanged
  }

  // MARK: Inside

  mutating func change(_ id: ID, _ body: (inout Backend) -> Void) {
    guard let index = backends.firstIndex(where: { $0.id == id }) else { return }
    body(&backends[index])
  }

  private mutating func forgetIdle() {
    backends.removeAll { !$0.isListed && $0.connections == 0 }
  }

  /// Returns the one with fewer connections of two drawn at random.
  private mutating func lessLoaded(of indices: [Int]) -> Int? {
    guard let first = indices.first else { return nil }
    guard indices.count > 1 else { return first }
    let one = draw(below: indices.count)
    var other = draw(below: indices.count - 1)
    if other >= one { other += 1 }
    return backends[indices[one]].connections <= backends[indices[other]].connections
      ? indices[one] : indices[other]
  }

  /// SplitMix64 (Steele, Lea and Flood 2014).
  private mutating func draw(below bound: Int) -> Int {
    random &+= 0x9e37_79b9_7f4a_7c15
    var value = random
    value = (value ^ (value >> 30)) &* 0xbf58_476d_1ce4_e5b9
    value = (value ^ (value >> 27)) &* 0x94d0_49bb_1331_11eb
    return Int((value ^ (value >> 31)) % UInt64(bound))
  }
}
