// Converts each kind of event to its frozen message and back. Both directions are exhaustive
// switches, so a new case does not compile without its encoding.

import Basics
import Membership
import SwiftProtobuf

extension WireEnvelope.OneOf_Event {
  init(_ event: Event) {
    switch event {
    case .clusterFormed(let event):
      self = .clusterFormed(
        .with {
          $0.cluster = event.cluster.rawValue
          $0.first = WireNodeRecord(event.first)
        })
    case .clusterImported(let event): self = .clusterImported(WireClusterImported(event))
    case .leaderElected(let event): self = .leaderElected(WireLeaderElected(event))
    case .tokenIssued(let event): self = .tokenIssued(WireTokenIssued(event))
    case .tokenRevoked(let event): self = .tokenRevoked(.with { $0.id = event.id.rawValue })
    case .nodeJoined(let event):
      self = .nodeJoined(
        .with {
          $0.node = WireNodeRecord(event)
          $0.token = event.token.rawValue
          if let bundle = event.bundle { $0.bundle = blob(bundle.bytes) }
        })
    case .nodeLeft(let event): self = .nodeLeft(.with { $0.node = event.node.rawValue })
    case .nodeRemoved(let event):
      self = .nodeRemoved(
        .with {
          $0.node = event.node.rawValue
          $0.forced = event.forced
        })
    case .nodeReplaced(let event): self = .nodeReplaced(WireNodeReplaced(event))
    case .nodePromoted(let event):
      self = .nodePromoted(
        .with {
          $0.node = event.node.rawValue
          $0.endpoints = WireEndpoints(event.endpoints)
          if let bundle = event.bundle { $0.bundle = blob(bundle.bytes) }
        })
    case .nodeDemoted(let event):
      self = .nodeDemoted(
        .with {
          $0.node = event.node.rawValue
          $0.endpoints = WireEndpoints(event.endpoints)
        })
    case .endpointRefreshed(let event): self = .endpointRefreshed(WireEndpointRefreshed(event))
    case .roleAssigned(let event): self = .roleAssigned(WireRoleAssigned(event))
    case .rolesSettled: self = .rolesSettled(WireRolesSettled())
    case .nodeSuspected(let event):
      self = .nodeSuspected(.with { $0.node = event.node.rawValue })
    case .nodeRecovered(let event):
      self = .nodeRecovered(.with { $0.node = event.node.rawValue })
    case .replicaLost(let event): self = .replicaLost(WireReplicaLost(event))
    case .replicaRefetched(let event): self = .replicaRefetched(WireReplicaRefetched(event))
    case .maintenanceEntered(let event):
      self = .maintenanceEntered(WireMaintenanceEntered(event))
    case .maintenanceExited(let event):
      self = .maintenanceExited(.with { $0.node = event.node.rawValue })
    case .policyChanged(let event): self = .policyChanged(WirePolicyChanged(event))
    case .certificateIssued(let event): self = .certificateIssued(WireCertificateIssued(event))
    case .backupTaken(let event): self = .backupTaken(WireBackupTaken(event))
    case .kubernetesCARotated(let event):
      self = .kubernetesCaRotated(WireKubernetesCARotated(event))
    case .clusterRecovered(let event): self = .clusterRecovered(WireClusterRecovered(event))
    case .datastoreFounded(let event):
      self = .datastoreFounded(.with { $0.voters = event.voters.map(\.rawValue) })
    case .setup(let event): self.init(event)
    case .trouble(.began(let trouble)): self = .troubleBegan(WireTrouble(trouble))
    case .trouble(.ended(let trouble, let end)):
      self = .troubleEnded(WireTroubleEnded(trouble, at: end))
    }
  }
}

extension Event {
  init(_ wire: WireEnvelope.OneOf_Event) throws(MalformedData) {
    switch wire {
    case .clusterFormed(let wire): self = .clusterFormed(try ClusterFormed(wire))
    case .clusterImported(let wire): self = .clusterImported(try ClusterImported(wire))
    case .leaderElected(let wire): self = .leaderElected(try LeaderElected(wire))
    case .tokenIssued(let wire): self = .tokenIssued(try TokenIssued(wire))
    case .tokenRevoked(let wire):
      self = .tokenRevoked(TokenRevoked(id: try tokenID(wire.id, "TokenRevoked.id")))
    case .nodeJoined(let wire): self = .nodeJoined(try NodeJoined(wire))
    case .nodeLeft(let wire):
      self = .nodeLeft(NodeLeft(node: try nodeID(wire.node, "NodeLeft.node")))
    case .nodeRemoved(let wire):
      self = .nodeRemoved(
        NodeRemoved(node: try nodeID(wire.node, "NodeRemoved.node"), forced: wire.forced))
    case .nodeReplaced(let wire): self = .nodeReplaced(try NodeReplaced(wire))
    case .nodePromoted(let wire): self = .nodePromoted(try NodePromoted(wire))
    case .nodeDemoted(let wire): self = .nodeDemoted(try NodeDemoted(wire))
    case .endpointRefreshed(let wire): self = .endpointRefreshed(try EndpointRefreshed(wire))
    case .roleAssigned(let wire): self = .roleAssigned(try RoleAssigned(wire))
    case .rolesSettled: self = .rolesSettled(RolesSettled())
    case .nodeSuspected(let wire):
      self = .nodeSuspected(NodeSuspected(node: try nodeID(wire.node, "NodeSuspected.node")))
    case .nodeRecovered(let wire):
      self = .nodeRecovered(NodeRecovered(node: try nodeID(wire.node, "NodeRecovered.node")))
    case .replicaLost(let wire): self = .replicaLost(try ReplicaLost(wire))
    case .replicaRefetched(let wire): self = .replicaRefetched(try ReplicaRefetched(wire))
    case .maintenanceEntered(let wire): self = .maintenanceEntered(try MaintenanceEntered(wire))
    case .maintenanceExited(let wire):
      self = .maintenanceExited(
        MaintenanceExited(node: try nodeID(wire.node, "MaintenanceExited.node")))
    case .policyChanged(let wire): self = .policyChanged(PolicyChanged(wire))
    case .certificateIssued(let wire): self = .certificateIssued(try CertificateIssued(wire))
    case .backupTaken(let wire): self = .backupTaken(try BackupTaken(wire))
    case .kubernetesCaRotated(let wire): self = .kubernetesCARotated(try CARotation(wire))
    case .clusterRecovered(let wire): self = .clusterRecovered(try ClusterRecovered(wire))
    case .datastoreFounded(let wire): self = .datastoreFounded(try DatastoreFounded(wire))
    case .settingsRecorded(let wire): self = .setup(.settingsRecorded([Setting](wire.settings)))
    case .rolloutBegun(let wire): self = .setup(.rolloutBegun(try RolloutPlan(wire)))
    case .rolloutAdvanced(let wire): self = .setup(.rolloutAdvanced(try RolloutPosition(wire)))
    case .flagsReported(let wire):
      self = .setup(
        .flagsReported(try nodeID(wire.node, "FlagsReported.node"), [Setting](wire.flags)))
    case .userAdded(let wire): self = .setup(.userAdded(try KubernetesUser(wire)))
    case .userRevoked(let wire): self = .setup(.userRevoked(name: wire.name))
    case .rangeAssigned(let wire): self = .setup(.rangeAssigned(try NodeRange(wire)))
    case .nodeDown(let wire): self = .setup(.failover(FailoverEvent(wire)))
    case .nodeFenced(let wire): self = .setup(.failover(FailoverEvent(wire)))
    case .nodeUp(let wire): self = .setup(.failover(FailoverEvent(wire)))
    case .addressAssigned(let wire): self = .setup(.failover(try FailoverEvent(wire)))
    case .volumeMoving(let wire): self = .setup(.volume(try VolumeEvent(wire)))
    case .volumeAdvanced(let wire): self = .setup(.volume(try VolumeEvent(wire)))
    case .volumePlaced(let wire): self = .setup(.volume(VolumeEvent(wire)))
    case .backupBegun(let wire): self = .setup(.volume(try VolumeEvent(wire)))
    case .backupEnded(let wire): self = .setup(.volume(try VolumeEvent(wire)))
    case .incidentNotified(let wire): self = .setup(.notified(try DeliveryRecord(wire)))
    case .undoBegun(let wire): self = .setup(.archive(ArchiveEvent(wire)))
    case .undoEnded(let wire): self = .setup(.archive(ArchiveEvent(wire)))
    case .historyForgotten(let wire): self = .setup(.archive(ArchiveEvent(wire)))
    case .troubleBegan(let wire): self = .trouble(.began(try Trouble(wire)))
    case .troubleEnded(let wire): self = .trouble(try TroubleEvent(wire))
    // The catalogue reserves these kinds; this version does not implement them.
    case .endpointPinned: throw MalformedData.unknown(.endpointPinned)
    case .endpointUnpinned: throw MalformedData.unknown(.endpointUnpinned)
    case .noteAttached: throw MalformedData.unknown(.noteAttached)
    case .formatRaised: throw MalformedData.unknown(.formatRaised)
    }
  }
}

extension MalformedData {
  fileprivate static func unknown(_ type: EventType) -> MalformedData {
    .unknownEvent(type.rawValue)
  }
}

extension ClusterFormed {
  init(_ wire: WireClusterFormed) throws(MalformedData) {
    guard wire.cluster != 0 else { throw .missing("ClusterFormed.cluster") }
    guard wire.hasFirst else { throw .missing("ClusterFormed.first") }
    self.init(cluster: ClusterID(wire.cluster), first: try NodeRecord(wire.first))
  }
}

extension WireClusterImported {
  init(_ event: ClusterImported) {
    self.init()
    cluster = event.cluster.rawValue
    first = WireNodeRecord(event.first)
    sourceCluster = event.source.rawValue
    sourceIndex = event.sourceIndex
    sourceHash = blob(event.sourceHash.bytes)
    if let file = event.file { sourceFile = blob(file.bytes) }
    rehearsal = event.isRehearsal
  }
}

extension ClusterImported {
  init(_ wire: WireClusterImported) throws(MalformedData) {
    guard wire.cluster != 0 else { throw .missing("ClusterImported.cluster") }
    guard wire.hasFirst else { throw .missing("ClusterImported.first") }
    guard wire.sourceCluster != 0 else { throw .missing("ClusterImported.source_cluster") }
    self.init(
      cluster: ClusterID(wire.cluster), first: try NodeRecord(wire.first),
      source: ClusterID(wire.sourceCluster),
      sourceIndex: try bounded(wire.sourceIndex, "ClusterImported.source_index"),
      sourceHash: try digest(wire.sourceHash, "ClusterImported.source_hash"),
      file: wire.sourceFile.isEmpty
        ? nil : try digest(wire.sourceFile, "ClusterImported.source_file"))
    isRehearsal = wire.rehearsal
  }
}

extension NodeJoined {
  init(_ wire: WireNodeJoined) throws(MalformedData) {
    guard wire.hasNode else { throw .missing("NodeJoined.node") }
    self.init(
      node: try NodeRecord(wire.node), token: try tokenID(wire.token, "NodeJoined.token"),
      bundle: wire.bundle.isEmpty ? nil : try digest(wire.bundle, "NodeJoined.bundle"))
    hasDetails = wire.node.hasDetails
  }
}

extension WireTokenIssued {
  init(_ event: TokenIssued) {
    self.init()
    id = event.id.rawValue
    secrets = event.secrets.map { secret in
      .with {
        $0.hash = blob(secret.hash.bytes)
        $0.roles = secret.roles.map(WireNodeRole.init)
      }
    }
    uses = event.uses
    if let moment = event.expires { expires = moment.milliseconds }
  }
}

extension TokenIssued {
  init(_ wire: WireTokenIssued) throws(MalformedData) {
    self.init(
      id: try tokenID(wire.id, "TokenIssued.id"),
      secrets: try wire.secrets.map { (wire) throws(MalformedData) in
        Secret(
          hash: try digest(wire.hash, "TokenIssued.Secret.hash"),
          roles: try wire.roles.map { (role) throws(MalformedData) in
            try enumValue(role, as: NodeRole.self, "TokenIssued.Secret.roles")
          })
      },
      uses: wire.uses, expires: wire.hasExpires ? Timestamp(milliseconds: wire.expires) : nil)
  }
}

extension WireEndpointRefreshed {
  init(_ event: EndpointRefreshed) {
    self.init()
    node = event.node.rawValue
    endpoints = WireEndpoints(event.endpoints)
    apiserverReady = event.apiserverReady
    version = event.version
    if event.hasDetails { details = WireNodeDetails(from: &version) }
  }
}

extension EndpointRefreshed {
  init(_ wire: WireEndpointRefreshed) throws(MalformedData) {
    guard wire.hasEndpoints else { throw .missing("EndpointRefreshed.endpoints") }
    self.init(
      node: try nodeID(wire.node, "EndpointRefreshed.node"),
      endpoints: try Endpoints(wire.endpoints), apiserverReady: wire.apiserverReady,
      version: wire.hasDetails ? try wire.details.field(withRelease: wire.version) : wire.version)
    hasDetails = wire.hasDetails
  }
}

extension WireReplicaLost {
  init(_ event: ReplicaLost) {
    self.init()
    node = event.node.rawValue
    acknowledged = event.acknowledged
    found = event.found
    boot = event.boot
  }
}

extension ReplicaLost {
  init(_ wire: WireReplicaLost) throws(MalformedData) {
    self.init(
      node: try nodeID(wire.node, "ReplicaLost.node"),
      acknowledged: try bounded(wire.acknowledged, "ReplicaLost.acknowledged"),
      found: try bounded(wire.found, "ReplicaLost.found"), boot: wire.boot)
  }
}

extension WireReplicaRefetched {
  init(_ event: ReplicaRefetched) {
    self.init()
    node = event.node.rawValue
    index = event.index
  }
}

extension ReplicaRefetched {
  init(_ wire: WireReplicaRefetched) throws(MalformedData) {
    self.init(
      node: try nodeID(wire.node, "ReplicaRefetched.node"),
      index: try bounded(wire.index, "ReplicaRefetched.index"))
  }
}

extension DatastoreFounded {
  init(_ wire: WireDatastoreFounded) throws(MalformedData) {
    self.init(
      voters: try wire.voters.map { (voter) throws(MalformedData) in
        try nodeID(voter, "DatastoreFounded.voters")
      })
  }
}
