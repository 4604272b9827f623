// Encodes a state for a checkpoint. Checkpoints only save time: the state can always be computed
// from the log, so this format is not frozen. It begins with a version and ends with a checksum
// that detects every flipped bit. Bytes that are not exactly as written are rejected.

package import Membership

extension Cluster {
  /// The version of the format. Raise it whenever the bytes or the meaning of an event change:
  /// checkpoints of other versions are not used.
  private static let checkpointVersion: UInt64 = 7

  /// Returns the state without its commands. Reading it takes about a tenth of the time that
  /// replaying its events takes.
  package func packed() -> PackedState {
    var out = PackedWriter()
    out.beginRecord()
    out.put(Self.checkpointVersion)
    out.putFixed(id.rawValue)
    out.put(incarnation)
    out.put(formed)
    out.put(leader) { $0.putFixed($1.rawValue) }
    out.put(term)
    out.put(joint) { out, joint in
      out.put(joint.outgoing) { $0.putFixed($1.rawValue) }
      out.put(joint.attribution)
      out.put(joint.index)
    }
    out.put(departure) { out, departure in
      out.putFixed(departure.node.rawValue)
      out.put(UInt64(departure.kind.rawValue))
      out.put(departure.forced)
      out.put(departure.attribution)
      out.put(departure.index)
      out.put(departure.settled)
    }
    out.put(UInt64(policy.voters))
    out.put(UInt64(policy.standbys))
    out.put(policy.suspectAfter) { $0.put(UInt64($1)) }
    out.put(policy.recoverAfter) { $0.put(UInt64($1)) }
    out.put(policy.spread)
    out.put(policyIndex)
    out.put(datastore) { out, datastore in
      out.put(datastore.index)
      out.put(datastore.voters) { $0.putFixed($1.rawValue) }
    }
    out.put(lastBackup) { $0.put($1) }
    out.put(UInt64(eventFormat))
    out.put(lastIndex)
    out.put(lastTime)
    out.put(endpointIndex)
    out.putRecords(nodes) { $0.put($1) }
    out.putRecords(departed) { $0.put($1) }
    out.putRecords(tokens) { $0.put($1) }
    out.beginRecord()
    out.putCertificates(nodes)
    return PackedState(index: lastIndex, bytes: out.bytes, starts: out.starts)
  }

  /// Returns the remembered commands.
  package func packedCommands() -> [UInt8] {
    var out = PackedWriter()
    var before: RecentCommands.ExecutedCommand?
    out.put(recentCommands.all) { out, session in
      out.put(session, after: before)
      before = session
    }
    out.put(recentCommands.forgottenUntil) { $0.put($1) }
    return out.bytes
  }

  /// Reads a packed state to its last byte.
  /// - Parameters:
  ///   - commands: whether to remember the commands that follow the state.
  ///   - allowsCommands: whether commands may follow the state.
  init(_ input: inout PackedReader, commands: Bool, allowsCommands: Bool) throws(MalformedData) {
    guard try input.number() == Self.checkpointVersion else {
      throw .invalid("Checkpoint", why: "is of another version")
    }
    try self.init(versioned: &input, commands: commands)
    guard input.isAtEnd || allowsCommands && !commands else {
      throw input.invalid("has bytes after its end")
    }
  }

  private init(versioned input: inout PackedReader, commands: Bool) throws(MalformedData) {
    let id = ClusterID(try input.fixed())
    let incarnation = try input.number()
    let formed = try input.time()
    let leader = try input.flag() ? NodeID(try input.fixed()) : nil
    let term = try input.number()
    let joint = try input.flag() ? try input.joint() : nil
    let departure = try input.flag() ? try input.departure() : nil
    let policy = try input.policy()
    let policyIndex = try input.number()
    let datastore = try input.flag() ? try input.datastore() : nil
    let lastBackup = try input.flag() ? try input.time() : nil
    let eventFormat = try input.eventFormat()
    let lastIndex = try input.number()
    let lastTime = try input.time()
    let endpointIndex = try input.number()
    var nodes: [Member] = []
    for place in try input.records() { nodes.append(try input.record(place)) }
    let (departed, tokens) = (try input.records(), try input.records())
    try input.certificates(&nodes)
    let sessions = commands ? try input.sessions() : RecentCommands(isEnabled: false)
    self.init(
      id: id, incarnation: incarnation, formed: formed, nodes: nodes,
      departed: commands ? try input.records(departed) : [],
      tokens: commands ? try input.records(tokens) : [], leader: leader, term: term, joint: joint,
      departure: departure, policy: policy, policyIndex: policyIndex, datastore: datastore,
      lastBackup: lastBackup, eventFormat: eventFormat, lastIndex: lastIndex, lastTime: lastTime,
      endpointIndex: endpointIndex, recentCommands: sessions,
      unread: commands ? nil : (input.unread(departed), input.unread(tokens)))
  }
}

extension PackedWriter {
  fileprivate mutating func put(_ id: CommandID) {
    putFixed(id.high)
    putFixed(id.low)
  }

  /// Writes how a command differs from the one before. There are thousands, and each takes some 24
  /// bytes instead of 38. Differences wrap around, so that they can express any value.
  fileprivate mutating func put(
    _ session: RecentCommands.ExecutedCommand, after previous: RecentCommands.ExecutedCommand?
  ) {
    let time = session.time.milliseconds
    put(session.first &- (previous?.first ?? 0))
    put(session.latest &- session.first)
    put(UInt64(bitPattern: time &- (previous?.time.milliseconds ?? 0)))
    put((UInt64(bitPattern: time) &- session.command.high >> 16) & 0xffff_ffff_ffff)
    put(session.command.high & 0xffff)
    putFixed(session.command.low)
    putFixed(session.fingerprint)
  }

  fileprivate mutating func put(_ attribution: Attribution) {
    put(attribution.command)
    putFixed(attribution.fingerprint)
    put(attribution.actor)
    put(attribution.reason)
  }

  fileprivate mutating func put(_ member: Member) {
    let record = member.record
    putFixed(record.id.rawValue)
    put(record.name)
    put(UInt64(record.role.rawValue))
    put(record.endpoints.cluster.description)
    put(record.endpoints.datastore) { $0.put($1.description) }
    put(record.endpoints.apiserver) { $0.put($1.description) }
    put(record.endpoints.extra) { $0.put($1.description) }
    put(record.key)
    put(record.domainField)
    put(record.versionField)
    put(member.joined)
    put(member.joinIndex)
    put(member.token) { $0.put($1.rawValue) }
    put(UInt64(member.datastoreRole?.rawValue ?? 0))
    if case .left(let index, let time) = member.state {
      put(true)
      put(index)
      put(time)
    } else {
      put(false)
    }
    put(member.apiserverReady)
    put(member.suspectedSince) { $0.put($1) }
    put(member.replicaLostSince) { $0.put($1) }
    put(member.maintenance) { out, maintenance in
      out.put(maintenance.index)
      out.put(maintenance.since)
      out.put(maintenance.until) { $0.put($1) }
    }
    put(member.voteLentTo) { $0.putFixed($1.rawValue) }
    put(member.suspicions) { $0.put($1) }
    put(member.endpointIndex)
    put(member.roleIndex)
  }

  fileprivate mutating func put(_ gone: DepartedNode) {
    put(gone.key)
    putFixed(gone.node.rawValue)
    put(gone.name)
    switch gone.how {
    case .left: put(UInt64(0))
    case .removed(let forced): put(UInt64(forced ? 2 : 1))
    case .clusterSuperseded: put(UInt64(3))
    case .replaced(let by):
      put(UInt64(4))
      putFixed(by.rawValue)
    }
    put(gone.index)
    put(gone.time)
    put(gone.actor)
    put(gone.reason)
  }

  fileprivate mutating func put(_ token: Token) {
    putFixed(token.issued.id.rawValue)
    put(token.issued.secrets) { out, secret in
      out.put(secret.hash)
      out.put(secret.roles) { $0.put(UInt64($1.rawValue)) }
    }
    put(UInt64(token.issued.uses))
    put(token.issued.expires) { $0.put($1) }
    put(token.index)
    put(token.time)
    put(token.actor)
    put(token.redemptions) { out, redemption in
      out.putFixed(redemption.node.rawValue)
      out.put(redemption.name)
      out.put(redemption.index)
      out.put(redemption.time)
    }
    put(token.revocation) { out, revocation in
      out.put(revocation.index)
      out.put(revocation.time)
      out.put(revocation.actor)
    }
  }
}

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
    let (key, node, name) = (try digest(), NodeID(try fixed()), try text())
    let how: DepartedNode.How
    switch try number() {
    case 0: how = .left
    case 1: how = .removed(forced: false)
    case 2: how = .removed(forced: true)
    case 3: how = .clusterSuperseded
    case 4: how = .replaced(by: NodeID(try fixed()))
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

  private static let (controlPlane, worker): ([NodeRole], [NodeRole]) = ([.controlPlane], [.worker])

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
    let (index, time, actor) = (try number(), try time(), try text())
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

  fileprivate mutating func joint() throws(MalformedData) -> JointConfiguration {
    var outgoing: [NodeID] = []
    for _ in 0..<(try count()) { outgoing.append(NodeID(try fixed())) }
    return JointConfiguration(
      outgoing: outgoing, attribution: try attribution(), index: try number())
  }

  fileprivate mutating func departure() throws(MalformedData) -> Departure {
    Departure(
      node: NodeID(try fixed()), kind: try enumCase(), forced: try flag(),
      attribution: try attribution(), index: try number(), settled: try flag())
  }

  fileprivate mutating func policy() throws(MalformedData) -> Policy {
    let policy = Policy(
      voters: Int(truncatingIfNeeded: try number()),
      standbys: Int(truncatingIfNeeded: try number()),
      suspectAfter: try flag() ? UInt32(truncatingIfNeeded: try number()) : nil,
      recoverAfter: try flag() ? UInt32(truncatingIfNeeded: try number()) : nil,
      spread: try flag())
    guard policy.invalidReason == nil else { throw invalid("has an invalid policy") }
    return policy
  }

  fileprivate mutating func datastore() throws(MalformedData) -> DatastoreFounding {
    let index = try number()
    var voters: [NodeID] = []
    for _ in 0..<(try count()) { voters.append(NodeID(try fixed())) }
    return DatastoreFounding(index: index, voters: voters)
  }

  fileprivate mutating func eventFormat() throws(MalformedData) -> Int {
    guard let format = Int(exactly: try number()) else {
      throw invalid("has an event schema that is too large")
    }
    return format
  }

  fileprivate mutating func sessions() throws(MalformedData) -> RecentCommands {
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
