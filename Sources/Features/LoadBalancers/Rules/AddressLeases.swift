// The log says which node may hold a floating address. That node asks a majority again and again
// whether this is still so, and each time gives the address a lifetime in the kernel that counts
// from the question. A successor waits until such a lifetime must have ended, unless the previous
// holder says that it has given the address up. So it is safe to move an address at any time.
//
// That is the whole rule for the API's address. The address of a Service outlasts the control
// plane: see `ServiceAddressHold`.

package import Basics
package import Membership

/// An entry of the log that lets a node hold an address.
package struct AddressGrant: Hashable, Sendable {
  package var address: Host
  package var index: UInt64
  /// The index of the grant before it.
  package var after: UInt64

  package init(address: Host, index: UInt64, after: UInt64) {
    self.address = address
    self.index = index
    self.after = after
  }
}

extension FailoverState {
  package func grants(of node: NodeID) -> [AddressGrant] {
    holders.values.filter { $0.value.node == node }.sorted { $0.index < $1.index }.map {
      AddressGrant(address: $0.value.address, index: $0.index, after: $0.value.after)
    }
  }
}

/// Which floating addresses one node may have now. It takes one confirmed answer at a time.
package struct AddressLeases: Sendable {
  private static let lease = Duration.milliseconds(4250)
  /// The kernel removes an address up to a second late, and clocks may differ by 4 %.
  package static let succession: Duration = .milliseconds(5500)

  private let succession: Duration
  /// When this node learnt of each grant, by index.
  private var learnt: [UInt64: Instant] = [:]
  package private(set) var held: [Host: AddressGrant] = [:]
  /// The indexes of the grants that it has given up lately.
  package private(set) var released: [UInt64] = []

  /// - Parameter succession: only the simulator shortens it, to see that it notices.
  package init(succession: Duration = Self.succession) { self.succession = succession }

  /// Returns the lifetime in whole seconds for an address that is set now; nil if it is too late.
  package static func lifetime(askedAt start: Instant, now: Instant) -> Int? {
    let seconds = Int((start + lease - now).components.seconds)
    return seconds > 0 ? seconds : nil
  }

  /// Returns whether a renewal announces an address that the node has had for that long. Later
  /// announcements mend what a former holder may have said when its link came back.
  package static func announces(atAge age: Duration) -> Bool {
    let seconds = age.components.seconds
    return seconds < 5 || seconds % 10 == 0
  }

  /// Takes the grants that a majority has just confirmed.
  /// - Parameter ended: the indexes of grants that their holders have given up.
  /// - Parameter api: the address of the API. All others are those of Services.
  /// - Returns: the addresses to remove before `released` is told to anyone.
  package mutating func renew(
    _ grants: [AddressGrant], ended: [UInt64], api: Host?, at now: Instant
  ) -> [Host] {
    learnt = Dictionary(grants.map { ($0.index, learnt[$0.index] ?? now) }) { $1 }
    let lost = held.values.filter { !grants.contains($0) }.sorted { $0.index < $1.index }
    for grant in lost { held[grant.address] = nil }
    released = (released + lost.map(\.index)).suffix(2 * AddressPool.limit)
    for grant in grants {
      let isFree = ended.contains(grant.after) || released.contains(grant.after)
      let wait = grant.address == api ? succession : ServiceAddressHold.lapse
      guard isFree || now - learnt[grant.index, default: now] >= wait else { continue }
      held[grant.address] = grant
    }
    return lost.map(\.address)
  }
}

/// A leader's judgement of when an address has to move, and where to.
package struct AddressPlacement: Sendable {
  /// The time between two calls to a holder, and how long it may take to answer.
  package static let interval: Duration = .milliseconds(500)
  package static let answerLimit: Duration = .seconds(1)
  /// The time between two looks whether an address has to move.
  package static let lookInterval: Duration = .milliseconds(250)

  /// Since when each holder has failed to renew.
  private var failing: [NodeID: Instant] = [:]
  private var renewed: [NodeID: Instant] = [:]

  package init() {}

  package mutating func note(_ node: NodeID, hasRenewed: Bool, askedAt start: Instant) {
    failing[node] = hasRenewed ? nil : failing[node] ?? start
    if hasRenewed { renewed[node] = start }
  }

  /// Returns the nodes that may take an address over, the best first; none if it is to stay.
  /// - Parameters:
  ///   - eligible: the nodes that could serve it.
  ///   - isDeclined: whether its holder cannot or does not want to keep it.
  package func successors(
    for address: Host, among eligible: [NodeID], isDeclined: Bool, _ state: FailoverState,
    _ signs: LastContacts, at now: Instant
  ) -> [NodeID] {
    let holder = state.holders[address]?.value.node
    if let holder, eligible.contains(holder), !isDeclined {
      // A new leader goes by the heartbeats that it has heard before.
      let isSilent =
        signs.missesAgent(holder, at: now)
        && renewed[holder].map { now - $0 >= .seconds(2) } ?? true
      guard isSilent || failing[holder].map({ now - $0 >= .seconds(3) }) ?? false else { return [] }
    }
    var loads: [NodeID: Int] = [:]
    for node in state.holders.values.compactMap(\.value.node) { loads[node, default: 0] += 1 }
    return eligible.filter {
      $0 != holder && !signs.missesAgent($0, at: now) && state.outages[$0] == nil
    }.sorted { (loads[$0] ?? 0, $0) < (loads[$1] ?? 0, $1) }
  }
}
