// Encodes a state for a checkpoint. Checkpoints only save time: the state can always be computed
// from the log, so this format is not frozen. It begins with a version and ends with a checksum
// that detects every flipped bit. Bytes that are not exactly as written are rejected.

import Basics
package import Membership

/// The version of the format. Raise it whenever the bytes or the meaning of an event change:
/// checkpoints of other versions are not used.
private let checkpointVersion: UInt64 = 19

extension Cluster {
  /// Returns the state without its commands. Reading it takes about a tenth of the time that
  /// replaying its events takes.
  /// - Parameter expectedSize: the bytes to reserve.
  package func packed(expectedSize: Int = 0) -> PackedState {
    var out = PackedWriter(capacity: expectedSize)
    out.put(self)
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
}

extension PackedWriter {
  fileprivate mutating func put(_ cluster: Cluster) {
    beginRecord()
    put(checkpointVersion)
    putFixed(cluster.id.rawValue)
    put(cluster.incarnation)
    put(cluster.formed)
    put(cluster.leader) { $0.putFixed($1.rawValue) }
    put(cluster.term)
    put(cluster.joint) { out, joint in
      out.put(joint.outgoing) { $0.putFixed($1.rawValue) }
      out.put(joint.attribution)
      out.put(joint.index)
    }
    put(cluster.departure) { out, departure in
      out.putFixed(departure.node.rawValue)
      out.put(UInt64(departure.kind.rawValue))
      out.put(departure.forced)
      out.put(departure.attribution)
      out.put(departure.index)
      out.put(departure.settled)
    }
    put(UInt64(cluster.policy.voters))
    put(UInt64(cluster.policy.standbys))
    put(cluster.policy.suspectAfter) { $0.put(UInt64($1)) }
    put(cluster.policy.recoverAfter) { $0.put(UInt64($1)) }
    put(cluster.policy.spread)
    put(UInt64(cluster.policy.datastoreLimit))
    put(cluster.policyIndex)
    put(cluster.datastore) { out, datastore in
      out.put(datastore.index)
      out.put(datastore.voters) { $0.putFixed($1.rawValue) }
    }
    put(cluster.lastBackup) { $0.put($1) }
    put(cluster.recovery) { out, recovery in
      out.put(recovery.incarnation)
      out.put(recovery.index)
    }
    put(cluster.rotation) { out, rotation in
      out.put(UInt64(rotation.stage.rawValue))
      out.put(rotation.certificate)
      out.put(rotation.previous)
      out.put(rotation.expires)
    }
    put(cluster.setup)
    put(cluster.troubles)
    put(UInt64(cluster.eventFormat))
    put(cluster.lastIndex)
    put(cluster.lastTime)
    put(cluster.endpointIndex)
    putRecords(cluster.nodes) { $0.put($1) }
    putRecords(cluster.departed) { $0.put($1) }
    put(cluster.tokenCount)
    cluster.forEachToken { token in putRecord { $0.put(token) } }
    beginRecord()
    putCertificates(cluster.nodes)
  }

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

extension PackedReader {
  /// Reads a packed state to its last byte.
  /// - Parameters:
  ///   - commands: whether to remember the commands that follow the state.
  ///   - allowsCommands: whether commands may follow the state.
  mutating func cluster(commands: Bool, allowsCommands: Bool) throws(MalformedData) -> Cluster {
    guard try number() == checkpointVersion else {
      throw .invalid("Checkpoint", why: "is of another version")
    }
    let cluster = try versionedCluster(commands: commands)
    guard isAtEnd || allowsCommands && !commands else {
      throw invalid("has bytes after its end")
    }
    return cluster
  }

  private mutating func versionedCluster(commands: Bool) throws(MalformedData) -> Cluster {
    let id = ClusterID(try fixed())
    let incarnation = try number()
    let formed = try time()
    let leader = try flag() ? NodeID(try fixed()) : nil
    let term = try number()
    let joint = try flag() ? try self.joint() : nil
    let departure = try flag() ? try self.departure() : nil
    let policy = try self.policy()
    let policyIndex = try number()
    let datastore = try flag() ? try self.datastore() : nil
    let lastBackup = try flag() ? try time() : nil
    let recovery = try flag() ? try self.recovery() : nil
    let rotation = try flag() ? try self.rotation() : nil
    let setup = try self.setup()
    let troubles = try self.troubles()
    let eventFormat = try self.eventFormat()
    let lastIndex = try number()
    let lastTime = try time()
    let endpointIndex = try number()
    var nodes: [Member] = []
    for place in try records() { nodes.append(try record(place)) }
    let departed = try records()
    let tokens = try records()
    try certificates(&nodes)
    let sessions = commands ? try self.sessions() : RecentCommands(isEnabled: false)
    return Cluster(
      id: id, incarnation: incarnation, formed: formed, nodes: nodes,
      departed: commands ? try records(departed) : [],
      tokens: commands ? try records(tokens) : [], leader: leader, term: term, joint: joint,
      departure: departure, policy: policy, policyIndex: policyIndex, datastore: datastore,
      lastBackup: lastBackup, recovery: recovery, rotation: rotation, setup: setup,
      troubles: troubles, eventFormat: eventFormat, lastIndex: lastIndex, lastTime: lastTime,
      endpointIndex: endpointIndex,
      recentCommands: sessions,
      unread: commands ? nil : (unread(departed), unread(tokens)))
  }
}
