// Reads the parts of a checkpoint, as `ClusterCoding` writes them.

import Basics
import Membership

extension PackedReader {
  /// Reads a value of an enumeration.
  private mutating func enumCase<Value: RawRepresentable<UInt8>>() throws(MalformedData) -> Value {
    guard let raw = UInt8(exactly: try number()), let value = Value(rawValue: raw) else {
      throw invalid("has an unknown value")
    }
    return value
  }

  private mutating func address() throws(MalformedData) -> Address {
    guard let address = Address(try text()) else { throw invalid("has no address") }
    return address
  }

  private mutating func command() throws(MalformedData) -> CommandID {
    CommandID(high: try fixed(), low: try fixed())
  }

  private mutating func attribution() throws(MalformedData) -> Attribution {
    Attribution(
      command: try command(), fingerprint: try fixed(), actor: try text(), reason: try text())
  }

  mutating func member() throws(MalformedData) -> Member {
    let id = NodeID(try fixed())
    let name = try text()
    let role: NodeRole = try enumCase()
    var endpoints = Endpoints(cluster: try address())
    if try flag() { endpoints.datastore = try address() }
    if try flag() { endpoints.apiserver = try address() }
    for _ in 0..<(try count()) { endpoints.extra.append(try address()) }
    var member = Member(
      record: NodeRecord(
        id: id, name: name, role: role, endpoints: endpoints, key: try digest(),
        failureDomain: try text(), version: try text()),
      joined: try time(), joinIndex: try number(), endpointIndex: 0)
    if try flag() { member.token = TokenID(try number()) }
    let datastoreRole = try number()
    if datastoreRole != 0 {
      guard let role = UInt8(exactly: datastoreRole).flatMap(DatastoreRole.init) else {
        throw invalid("has an unknown role")
      }
      member.datastoreRole = role
    }
    if try flag() { member.state = .left(index: try number(), time: try time()) }
    member.apiserverReady = try flag()
    if try flag() { member.suspectedSince = try time() }
    if try flag() { member.replicaLostSince = try time() }
    if try flag() {
      member.maintenance = .init(
        index: try number(), since: try time(), until: try flag() ? try time() : nil)
    }
    if try flag() { member.voteLentTo = NodeID(try fixed()) }
    for _ in 0..<(try count()) { member.suspicions.append(try time()) }
    member.endpointIndex = try number()
    member.roleIndex = try number()
    return member
  }

  mutating func departed() throws(MalformedData) -> DepartedNode {
    let key = try digest()
    let node = NodeID(try fixed())
    let name = try text()
    let how: DepartedNode.DepartureKind
    switch try number() {
    case 0: how = .left
    case 1: how = .removed(forced: false)
    case 2: how = .removed(forced: true)
    case 3: how = .clusterSuperseded
    case 4: how = .replaced(by: NodeID(try fixed()))
    case 5: how = .lostInRecovery
    default: throw invalid("has an unknown kind of departure")
    }
    return DepartedNode(
      node: node, name: name, key: key, how: how, index: try number(), time: try time(),
      actor: try text(), reason: try text())
  }

  /// Reads roles. There are thousands of lists, nearly all with one role: those share their
  /// storage.
  private mutating func roles() throws(MalformedData) -> [NodeRole] {
    let count = try count()
    guard count != 1 else {
      switch try enumCase() as NodeRole {
      case .controlPlane: return Self.controlPlane
      case .worker: return Self.worker
      }
    }
    var roles: [NodeRole] = []
    for _ in 0..<count { roles.append(try enumCase()) }
    return roles
  }

  private static let controlPlane: [NodeRole] = [.controlPlane]
  private static let worker: [NodeRole] = [.worker]

  mutating func token() throws(MalformedData) -> Token {
    let raw = try fixed()
    let id = TokenID(raw)
    guard id.rawValue == raw else { throw invalid("has a token id that is too large") }
    var secrets: [TokenIssued.Secret] = []
    for _ in 0..<(try count()) {
      secrets.append(.init(hash: try digest(), roles: try roles()))
    }
    guard let uses = UInt32(exactly: try number()) else { throw invalid("has too many uses") }
    let expires = try flag() ? try time() : nil
    let index = try number()
    let time = try time()
    let actor = try text()
    var redemptions: SharedArray<Token.Redemption> = []
    for _ in 0..<(try count()) {
      redemptions.append(
        .init(
          node: NodeID(try fixed()), name: try text(), index: try number(), time: try self.time()))
    }
    let revocation =
      try flag()
      ? Token.Revocation(index: try number(), time: try self.time(), actor: try text()) : nil
    return Token(
      issued: TokenIssued(id: id, secrets: secrets, uses: uses, expires: expires),
      index: index, time: time, actor: actor, redemptions: redemptions, revocation: revocation)
  }

  mutating func joint() throws(MalformedData) -> JointConfiguration {
    var outgoing: [NodeID] = []
    for _ in 0..<(try count()) { outgoing.append(NodeID(try fixed())) }
    return JointConfiguration(
      outgoing: outgoing, attribution: try attribution(), index: try number())
  }

  mutating func departure() throws(MalformedData) -> Departure {
    Departure(
      node: NodeID(try fixed()), kind: try enumCase(), forced: try flag(),
      attribution: try attribution(), index: try number(), settled: try flag())
  }

  mutating func policy() throws(MalformedData) -> Policy {
    let policy = Policy(
      voters: Int(truncatingIfNeeded: try number()),
      standbys: Int(truncatingIfNeeded: try number()),
      suspectAfter: try flag() ? UInt32(truncatingIfNeeded: try number()) : nil,
      recoverAfter: try flag() ? UInt32(truncatingIfNeeded: try number()) : nil,
      spread: try flag(), datastoreLimit: UInt32(clamping: try number()))
    guard policy.invalidReason == nil else { throw invalid("has an invalid policy") }
    return policy
  }

  mutating func datastore() throws(MalformedData) -> DatastoreFounding {
    let index = try number()
    var voters: [NodeID] = []
    for _ in 0..<(try count()) { voters.append(NodeID(try fixed())) }
    return DatastoreFounding(index: index, voters: voters)
  }

  mutating func recovery() throws(MalformedData) -> RecoveryMark {
    RecoveryMark(incarnation: try number(), index: try number())
  }

  mutating func rotation() throws(MalformedData) -> CARotation {
    CARotation(
      stage: try enumCase(), certificate: try digest(), previous: try digest(), expires: try time())
  }

  mutating func eventFormat() throws(MalformedData) -> Int {
    guard let format = Int(exactly: try number()) else {
      throw invalid("has an event schema that is too large")
    }
    return format
  }

  mutating func sessions() throws(MalformedData) -> RecentCommands {
    let count = try count()
    var sessions: [RecentCommands.ExecutedCommand] = []
    sessions.reserveCapacity(min(count, RecentCommands.limit))
    for _ in 0..<count { sessions.append(try session(after: sessions.last)) }
    return RecentCommands(restoring: sessions, forgottenUntil: try flag() ? try time() : nil)
  }

  private mutating func session(
    after previous: RecentCommands.ExecutedCommand?
  ) throws(MalformedData) -> RecentCommands.ExecutedCommand {
    let first = (previous?.first ?? 0) &+ (try number())
    let latest = first &+ (try number())
    let time = (previous?.time.milliseconds ?? 0) &+ Int64(bitPattern: try number())
    let drawn = UInt64(bitPattern: time) &- (try number())
    let high = drawn << 16 | (try number()) & 0xffff
    return RecentCommands.ExecutedCommand(
      command: CommandID(high: high, low: try fixed()), fingerprint: try fixed(), first: first,
      latest: latest, time: Timestamp(milliseconds: time))
  }
}
