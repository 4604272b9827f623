// Encodes a state for a checkpoint. Checkpoints only save time: the state can always be computed
// from the log, so this format is not frozen. It begins with a version and ends with a checksum
// that detects every flipped bit. Bytes that are not exactly as written are rejected.

package import Membership

extension Cluster {
  /// The version of the format. Raise it whenever the bytes or the meaning of an event change:
  /// checkpoints of other versions are not used.
  private static let checkpointVersion: UInt64 = 9

  /// Returns the state without its commands. Reading it takes about a tenth of the time that
  /// replaying its events takes.
  /// - Parameter expectedSize: the bytes to reserve.
  package func packed(expectedSize: Int = 0) -> PackedState {
    var out = PackedWriter(capacity: expectedSize)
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
    out.put(UInt64(policy.datastoreLimit))
    out.put(policyIndex)
    out.put(datastore) { out, datastore in
      out.put(datastore.index)
      out.put(datastore.voters) { $0.putFixed($1.rawValue) }
    }
    out.put(lastBackup) { $0.put($1) }
    out.put(recovery) { out, recovery in
      out.put(recovery.incarnation)
      out.put(recovery.index)
    }
    out.put(rotation) { out, rotation in
      out.put(UInt64(rotation.stage.rawValue))
      out.put(rotation.certificate)
      out.put(rotation.previous)
      out.put(rotation.expires)
    }
    out.put(UInt64(eventFormat))
    out.put(lastIndex)
    out.put(lastTime)
    out.put(endpointIndex)
    out.putRecords(nodes) { $0.put($1) }
    out.putRecords(departed) { $0.put($1) }
    out.put(tokenCount)
    forEachToken { token in out.putRecord { $0.put(token) } }
    out.beginRecord()
    out.putCertificates(nodes)
    return PackedState(index: lastIndex, bytes: out.finish(), starts: out.starts)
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
    return out.finish()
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
    let recovery = try input.flag() ? try input.recovery() : nil
    let rotation = try input.flag() ? try input.rotation() : nil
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
      lastBackup: lastBackup, recovery: recovery, rotation: rotation, eventFormat: eventFormat,
      lastIndex: lastIndex, lastTime: lastTime, endpointIndex: endpointIndex,
      recentCommands: sessions,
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
    case .lostInRecovery: put(UInt64(5))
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
    put(token.redemptions.count)
    for place in 0..<token.redemptions.count {
      let redemption = token.redemptions[place]
      putFixed(redemption.node.rawValue)
      put(redemption.name)
      put(redemption.index)
      put(redemption.time)
    }
    put(token.revocation) { out, revocation in
      out.put(revocation.index)
      out.put(revocation.time)
      out.put(revocation.actor)
    }
  }
}
