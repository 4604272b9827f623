// Encodes a client's request on its way to the leader. Unlike an event, a request has not been
// checked by any rule, so its texts and lists are limited here. Every request is validated, from a
// frame or a local socket, before it can become an event.

import Basics
package import Membership
import SwiftProtobuf

extension Request {
  /// Returns the same bytes for equal values, on every machine.
  package func encoded() -> [UInt8] { serialized(WireRequest(self)) }

  /// Reads and validates a request. Throws `MalformedData`.
  package init(decoding bytes: [UInt8]) throws(MalformedData) {
    try self.init(try WireRequest(parsing: bytes))
  }

  /// Validates a request that did not come as bytes. Throws `MalformedData` if another node would
  /// reject its bytes: a text is too long or has control characters, a list is too long or not
  /// sorted, or an id is 0. Membership's rules are not checked here.
  package func validate() throws(MalformedData) { _ = try Request(WireRequest(self)) }

  fileprivate func checkLimits() throws(MalformedData) {
    try checkText(actor, upTo: Limit.actor, "Request.actor")
    try checkText(reason, upTo: Limit.reason, "Request.reason")
    switch command {
    case .issueToken(let token): try token.checkLimits()
    case .join(let join):
      try join.node.checkLimits()
      if let target = join.replaces {
        try checkText(target, upTo: Limit.target, "Command.Join.replaces")
      }
    case .removeNode(let remove):
      try checkText(remove.target, upTo: Limit.target, "Command.RemoveNode.target")
    case .changeRole(let change):
      try checkText(change.target, upTo: Limit.target, "Command.ChangeRole.target")
      try change.endpoints?.checkLimits()
    case .refreshEndpoints(let refreshed):
      try refreshed.endpoints.checkLimits()
      try checkText(refreshed.version, upTo: Limit.version, "EndpointRefreshed.version")
    case .assignRoles(let assigned):
      guard assigned.assignments.ascends(by: \.node) else {
        throw .invalid("RoleAssigned.assignments", why: "are not sorted, or name a node twice")
      }
    case .enterMaintenance(let maintenance):
      try checkText(maintenance.target, upTo: Limit.target, "Command.EnterMaintenance.target")
    case .exitMaintenance(let target):
      try checkText(target, upTo: Limit.target, "Command.ExitMaintenance.target")
    case .issueCertificate(let issued): try issued.checkLimits()
    case .recordBackup(let taken):
      try checkText(taken.destination, upTo: Limit.path, "BackupTaken.destination")
    case .setUp(let event): try event.checkLimits()
    case .recordTrouble(let event): try event.trouble.checkLimits()
    case .revokeToken, .leave, .settle, .suspect, .recover, .loseReplica, .refetchReplica,
      .changePolicy, .foundDatastore, .rotateCA:
      break
    }
  }
}

extension Command {
  /// The FNV-1a 64 hash of the command's bytes. It tells a repeated command from a different one
  /// under the same command id. It is no protection against forgery.
  package var fingerprint: UInt64 {
    fingerprintedBytes.reduce(0xcbf2_9ce4_8422_2325) {
      ($0 ^ UInt64($1)) &* 0x0000_0100_0000_01b3
    }
  }

  /// The bytes that the fingerprint covers.
  private var fingerprintedBytes: [UInt8] {
    var command = self
    // A retry, or another node, may give the joiner other files. The command is still the same.
    switch self {
    case .join(var join):
      join.bundle = nil
      command = .join(join)
    case .changeRole(var change):
      change.bundle = nil
      command = .changeRole(change)
    default: break
    }
    return serialized(WireCommand(command))
  }
}

/// Limits in bytes of UTF-8, or in elements.
private enum Limit {
  /// The longest DNS name (RFC 1035).
  static let name = 253
  static let failureDomain = 253
  static let version = 128
  static let actor = 512
  static let reason = 1024
  /// A name, or an address with brackets and port.
  static let target = 300
  static let path = 4096
  static let addresses = 64
  static let secrets = 8
}

extension Collection {
  /// Returns whether the keys are in strictly ascending order.
  fileprivate func ascends(by key: (Element) -> some Comparable) -> Bool {
    zip(self, dropFirst()).allSatisfy { key($0) < key($1) }
  }
}

extension TokenIssued {
  fileprivate func checkLimits() throws(MalformedData) {
    guard (1...Limit.secrets).contains(secrets.count) else {
      throw .invalid("TokenIssued.secrets", why: "are \(secrets.count), not 1 to \(Limit.secrets)")
    }
    guard secrets.allSatisfy({ !$0.roles.isEmpty && $0.roles.ascends(by: \.rawValue) }) else {
      throw .invalid("TokenIssued.Secret.roles", why: "are empty, not sorted, or named twice")
    }
  }
}

extension NodeRecord {
  fileprivate func checkLimits() throws(MalformedData) {
    try checkText(name, upTo: Limit.name, "NodeRecord.name")
    try checkText(domainField, upTo: Limit.failureDomain, "NodeRecord.failure_domain")
    try checkText(versionField, upTo: Limit.version, "NodeRecord.version")
    try endpoints.checkLimits()
  }
}

extension Endpoints {
  fileprivate func checkLimits() throws(MalformedData) {
    guard extra.count <= Limit.addresses else {
      throw .invalid("Endpoints.extra", why: "are \(extra.count), more than \(Limit.addresses)")
    }
  }
}

extension WireRequest {
  init(_ value: Request) {
    self.init()
    idHigh = value.id.high
    idLow = value.id.low
    actor = value.actor
    reason = value.reason
    command = WireCommand(value.command)
    origin = value.origin?.rawValue ?? 0
  }
}

extension Request {
  init(_ wire: WireRequest) throws(MalformedData) {
    guard wire.hasCommand else { throw .missing("Request.command") }
    self.init(
      id: CommandID(high: wire.idHigh, low: wire.idLow), command: try Command(wire.command),
      actor: wire.actor, reason: wire.reason, origin: wire.origin == 0 ? nil : NodeID(wire.origin))
    try checkLimits()
  }
}

extension WireCommand {
  init(_ value: Command) {
    self.init()
    switch value {
    case .issueToken(let token): command = .issueToken(WireTokenIssued(token))
    case .revokeToken(let id): command = .revokeToken(.with { $0.id = id.rawValue })
    case .join(let join):
      command = .join(
        .with {
          $0.node = WireNodeRecord(join.node)
          $0.secret = blob(join.secret.bytes)
          if let target = join.replaces { $0.replaces = target }
          if let bundle = join.bundle { $0.bundle = blob(bundle.bytes) }
        })
    case .leave(let node): command = .leave(.with { $0.id = node.rawValue })
    case .removeNode(let remove):
      command = .removeNode(
        .with {
          $0.target = remove.target
          $0.force = remove.force
        })
    case .changeRole(let change):
      command = .changeRole(
        .with {
          $0.target = change.target
          $0.role = WireNodeRole(change.role)
          if let endpoints = change.endpoints { $0.endpoints = WireEndpoints(endpoints) }
          if let bundle = change.bundle { $0.bundle = blob(bundle.bytes) }
        })
    case .refreshEndpoints(let refreshed):
      command = .refreshEndpoints(WireEndpointRefreshed(refreshed))
    case .assignRoles(let assigned): command = .assignRoles(WireRoleAssigned(assigned))
    case .settle: command = .settle(WireCommand.Settle())
    case .suspect(let node): command = .suspect(.with { $0.id = node.rawValue })
    case .recover(let node): command = .recover(.with { $0.id = node.rawValue })
    case .loseReplica(let lost): command = .loseReplica(WireReplicaLost(lost))
    case .refetchReplica(let refetched):
      command = .refetchReplica(WireReplicaRefetched(refetched))
    case .enterMaintenance(let maintenance):
      command = .enterMaintenance(
        .with {
          $0.target = maintenance.target
          if let duration = maintenance.duration { $0.seconds = duration.wholeSeconds }
        })
    case .exitMaintenance(let target):
      command = .exitMaintenance(.with { $0.target = target })
    case .changePolicy(let change): command = .changePolicy(WirePolicyChanged(change))
    case .issueCertificate(let issued):
      command = .issueCertificate(WireCertificateIssued(issued))
    case .foundDatastore: command = .foundDatastore(WireCommand.FoundDatastore())
    case .recordBackup(let taken): command = .recordBackup(WireBackupTaken(taken))
    case .rotateCA(let step): command = .rotateAuthority(WireKubernetesCARotated(step))
    case .setUp(let event): command = .setUp(WireEnvelope(bare: event))
    case .recordTrouble(.began(let trouble)): command = .beginTrouble(WireTrouble(trouble))
    case .recordTrouble(.ended(let trouble, let end)):
      command = .endTrouble(WireTroubleEnded(trouble, at: end))
    }
  }
}

extension Command {
  init(_ wire: WireCommand) throws(MalformedData) {
    switch wire.command {
    case .issueToken(let wire): self = .issueToken(try TokenIssued(wire))
    case .revokeToken(let wire): self = .revokeToken(try tokenID(wire.id, "TokenRevoked.id"))
    case .join(let wire):
      guard wire.hasNode else { throw .missing("Command.Join.node") }
      self = .join(
        Join(
          node: try NodeRecord(wire.node),
          secret: try digest(wire.secret, "Command.Join.secret"),
          replaces: wire.replaces.isEmpty ? nil : wire.replaces,
          bundle: wire.bundle.isEmpty ? nil : try digest(wire.bundle, "Command.Join.bundle")))
    case .leave(let wire): self = .leave(try nodeID(wire.id, "Command.leave"))
    case .removeNode(let wire):
      guard !wire.target.isEmpty else { throw .missing("Command.RemoveNode.target") }
      self = .removeNode(RemoveNode(target: wire.target, force: wire.force))
    case .refreshEndpoints(let wire): self = .refreshEndpoints(try EndpointRefreshed(wire))
    case .assignRoles(let wire): self = .assignRoles(try RoleAssigned(wire))
    case .settle: self = .settle
    case .suspect(let wire): self = .suspect(try nodeID(wire.id, "Command.suspect"))
    case .recover(let wire): self = .recover(try nodeID(wire.id, "Command.recover"))
    case .loseReplica(let wire): self = .loseReplica(try ReplicaLost(wire))
    case .refetchReplica(let wire): self = .refetchReplica(try ReplicaRefetched(wire))
    case .enterMaintenance(let wire):
      guard !wire.target.isEmpty else { throw .missing("Command.EnterMaintenance.target") }
      self = .enterMaintenance(
        EnterMaintenance(
          target: wire.target, duration: wire.hasSeconds ? .seconds(wire.seconds) : nil))
    case .exitMaintenance(let wire):
      guard !wire.target.isEmpty else { throw .missing("Command.ExitMaintenance.target") }
      self = .exitMaintenance(wire.target)
    case .changePolicy(let wire): self = .changePolicy(PolicyChanged(wire))
    case .changeRole(let wire):
      guard !wire.target.isEmpty else { throw .missing("Command.ChangeRole.target") }
      self = .changeRole(
        ChangeRole(
          target: wire.target,
          role: try enumValue(wire.role, as: NodeRole.self, "Command.ChangeRole.role"),
          endpoints: wire.hasEndpoints ? try Endpoints(wire.endpoints) : nil,
          bundle: wire.bundle.isEmpty
            ? nil : try digest(wire.bundle, "Command.ChangeRole.bundle")))
    case .issueCertificate(let wire): self = .issueCertificate(try CertificateIssued(wire))
    case .foundDatastore: self = .foundDatastore
    case .recordBackup(let wire): self = .recordBackup(try BackupTaken(wire))
    case .rotateAuthority(let wire): self = .rotateCA(try CARotation(wire))
    case .setUp(let wire): self = .setUp(try SetupEvent(bare: wire))
    case .beginTrouble(let wire): self = .recordTrouble(.began(try Trouble(wire)))
    case .endTrouble(let wire): self = .recordTrouble(try TroubleEvent(wire))
    case nil: throw .missing("Command.command")
    }
  }
}
