// The requests of simulated clients, and their outcomes.

package import Basics
package import Membership
import Raft
import Replication

/// A client's request. It keeps its command id for as long as the outcome is unknown.
package struct ClientOperation: Sendable {
  /// What the client knows of the outcome.
  package enum State: Sendable, Equatable {
    case open
    case committed(first: UInt64, last: UInt64)
    case refused(code: String)
    /// The client gave up; the request may still be carried out.
    case abandoned
  }
  /// The request, the same for every attempt.
  package let request: Request
  /// The only node to send it to; nil for any.
  var target: NodeID?
  /// The maximum number of attempts; nil for no limit.
  var maxAttempts: Int?
  /// How long each attempt waits for its answer; nil for a random time.
  var timeout: UInt64?
  /// What the client knows of the outcome.
  package internal(set) var state = State.open
  /// The number of attempts so far.
  package internal(set) var attempts = 0
  /// When the first attempt was made, in simulated nanoseconds.
  package internal(set) var startTime: UInt64 = 0
  /// When the client learned the outcome.
  package internal(set) var endTime: UInt64?
}

/// A confirmed read and its result.
package struct ReadRecord: Sendable {
  /// When the read was requested, in simulated nanoseconds.
  package let startTime: UInt64
  /// When it was answered, in simulated nanoseconds.
  package let endTime: UInt64
  /// The active members, in the order in which they joined.
  package let members: [NodeID]
}

package struct Workload {
  enum Call {
    /// `known` is the highest index that any client knew of when this one asked.
    case operation(Int, known: UInt64)
    case read(known: UInt64, begun: UInt64)
  }

  var dice: SplitMix64
  private(set) var operations: [ClientOperation] = []
  // Never iterated.
  private(set) var operationIndexes: [CommandID: Int] = [:]
  var calls: [Caller: Call] = [:]
  var nextCaller: Caller = 1
  var invitations: [(id: TokenID, secret: Digest)] = []
  /// Nodes that will not come back.
  var lostNodes: [NodeID] = []
  /// The confirmed reads.
  var reads: [ReadRecord] = []
  private var names = 0

  init(dice: SplitMix64) { self.dice = dice }

  mutating func add(_ operation: ClientOperation) {
    operationIndexes[operation.request.id] = operations.count
    operations.append(operation)
  }

  package mutating func note(_ state: ClientOperation.State, of number: Int, at time: UInt64? = nil)
  {
    operations[number].state = state
    operations[number].endTime = time
  }

  mutating func countAttempt(of number: Int) { operations[number].attempts += 1 }

  /// Returns whether a control-plane node may be departing. An abandoned request may still be in
  /// flight.
  func isDeparting(at now: UInt64) -> Bool {
    operations.contains { operation in
      switch operation.state {
      case .open: break
      case .abandoned where now < (operation.endTime ?? now) + 6 * second: break
      default: return false
      }
      return operation.request.command.removesControlPlaneNode
    }
  }

  var openCount: Int { operations.count { $0.state == .open } }

  /// Creates the record of a new machine.
  mutating func drawRecord(_ role: NodeRole) -> NodeRecord {
    names += 1
    let host = Host.ipv4(0x7f00_0000 | UInt32(names))
    let isServer = role == .controlPlane
    guard let cluster = Address(host: host, port: 25_000) else { preconditionFailure("port is 0") }
    return NodeRecord(
      id: NodeID(dice.next() | 1), name: "n\(names)", role: role,
      endpoints: Endpoints(
        cluster: cluster,
        datastore: isServer ? Address(host: host, port: 19_001) : nil,
        apiserver: isServer ? Address(host: host, port: 16_443) : nil),
      key: drawDigest(), failureDomain: "zone-\(dice.below(4))", version: "1.0")
  }

  mutating func drawDigest() -> Digest {
    let words = (0..<4).map { _ in dice.next() }
    let bytes = (0..<32).map { UInt8(truncatingIfNeeded: words[$0 / 8] >> ($0 % 8 * 8)) }
    guard let digest = Digest(bytes: bytes) else { preconditionFailure("32 bytes are a digest") }
    return digest
  }

  mutating func drawID(at time: Timestamp) -> CommandID {
    CommandID(at: time, random: (dice.next(), dice.next()))
  }

  /// Creates a new invitation.
  package mutating func drawToken(uses: UInt32, expires: Timestamp?) -> TokenIssued {
    let issued = TokenIssued(
      id: TokenID(dice.next()),
      secrets: [.init(hash: drawDigest(), roles: [.controlPlane, .worker])], uses: uses,
      expires: expires)
    invitations.append((issued.id, issued.secrets[0].hash))
    return issued
  }

  // MARK: Random commands

  /// A command, and the only node to send it to, if any.
  typealias DrawnCommand = (command: Command, target: NodeID?)

  /// Returns a command that makes sense in this state; nil for a read.
  mutating func drawCommand(_ truth: Cluster, _ options: WorldOptions, at time: UInt64)
    -> DrawnCommand?
  {
    let servers = truth.controlPlane
    let active = truth.nodes.filter(\.isActive)
    if dice.chance(percent: options.readShare) { return nil }
    switch dice.between(20, 99) {
    case ..<32:
      let expires =
        dice.chance(percent: 30)
        ? NodeClock.wall(at: time) + .seconds(1 + dice.below(30)) : nil
      return (.issueToken(drawToken(uses: UInt32(dice.below(4)), expires: expires)), nil)
    case ..<37:
      return dice.pick(invitations).map { (.revokeToken($0.id), nil) }
    case ..<70:
      let wantsServer =
        servers.count < options.controlPlane
        && (active.count - servers.count >= options.workers || dice.chance(percent: 70))
      if !wantsServer, active.count - servers.count >= options.workers {
        return drawRefresh(active)
      }
      guard let invitation = dice.pick(Array(invitations.suffix(6))) else { return nil }
      var record = drawRecord(wantsServer ? .controlPlane : .worker)
      if dice.chance(percent: 5), let other = dice.pick(active) { record.name = other.name }
      if dice.chance(percent: 5), let other = dice.pick(active) {
        record.endpoints.cluster = other.record.endpoints.cluster
      }
      let replaced = options.upkeep ? drawReplaced(active) : nil
      return (.join(.init(node: record, secret: invitation.secret, replaces: replaced)), nil)
    case ..<82:
      return drawRefresh(active)
    case ..<85:
      return options.upkeep ? drawUpkeep(active, options) : drawRefresh(active)
    default:
      return drawDeparture(truth, active)
    }
  }

  /// Returns the node that a joiner replaces, if any: often a lost machine, rarely another one.
  private mutating func drawReplaced(_ active: [Member]) -> String? {
    if let dead = active.first(where: { lostNodes.contains($0.id) }), dice.chance(percent: 50) {
      return dead.id.description
    }
    return dice.chance(percent: 5) ? dice.pick(active)?.name : nil
  }

  private mutating func drawUpkeep(_ active: [Member], _ options: WorldOptions) -> DrawnCommand? {
    if dice.chance(percent: 10) { return (.foundDatastore, nil) }
    if dice.chance(percent: 40) { return drawRole(active, options) }
    if dice.chance(percent: 15) {
      let voters: [UInt32] = [1, 3, 3, 3, 5]
      return (.changePolicy(PolicyChanged(voters: dice.pick(voters))), nil)
    }
    if let member = active.first(where: { $0.maintenance != nil }), dice.chance(percent: 60) {
      return (.exitMaintenance(member.name), nil)
    }
    return dice.pick(active).map {
      (.enterMaintenance(.init(target: $0.name, duration: .seconds(1 + dice.below(20)))), nil)
    }
  }

  /// Promotes a worker while the control plane may grow, else demotes a control-plane node.
  private mutating func drawRole(_ active: [Member], _ options: WorldOptions) -> DrawnCommand? {
    let present = active.filter { !lostNodes.contains($0.id) }
    let servers = present.filter(\.isControlPlane)
    let workers = present.filter { !$0.isControlPlane }
    if servers.count <= options.controlPlane, dice.chance(percent: 60),
      let worker = dice.pick(workers)
    {
      var endpoints = worker.record.endpoints
      endpoints.datastore = Address(host: endpoints.cluster.host, port: 19_001)
      endpoints.apiserver = Address(host: endpoints.cluster.host, port: 16_443)
      let change = Command.ChangeRole(
        target: worker.id.description, role: .controlPlane, endpoints: endpoints)
      return (.changeRole(change), nil)
    }
    return dice.pick(servers).map {
      (.changeRole(.init(target: $0.id.description, role: .worker)), nil)
    }
  }

  private mutating func drawRefresh(_ active: [Member]) -> DrawnCommand? {
    guard let member = dice.pick(active) else { return nil }
    let refreshed = EndpointRefreshed(
      node: member.id, endpoints: member.record.endpoints,
      apiserverReady: member.isControlPlane && dice.chance(percent: 50),
      version: "1.\(dice.below(5))")
    return (.refreshEndpoints(refreshed), nil)
  }

  private mutating func drawDeparture(_ truth: Cluster, _ active: [Member]) -> DrawnCommand? {
    if let dead = lostNodes.first(where: { truth.node($0)?.isActive == true }) {
      // Nobody else departs while a lost machine still counts.
      let force = dice.chance(percent: 30)
      return (.removeNode(.init(target: dead.description, force: force)), nil)
    }
    guard let member = dice.pick(active), dice.chance(percent: 50) else { return nil }
    if dice.chance(percent: 60) {
      return (.leave(member.id), member.isControlPlane ? member.id : nil)
    }
    let target = dice.chance(percent: 50) ? member.name : member.id.description
    return (.removeNode(.init(target: target, force: dice.chance(percent: 60))), nil)
  }
}

extension Command {
  /// Whether this removes a node from the control plane.
  var removesControlPlaneNode: Bool {
    switch self {
    case .leave, .removeNode: true
    case .changeRole(let change): change.role == .worker
    default: false
    }
  }
}
