// Which events answer which commands.

import Membership

extension Event {
  /// Returns whether this event did what a command asks for.
  func fits(_ command: Command) -> Bool {
    switch (command, self) {
    case (.issueToken(let wanted), .tokenIssued(let issued)): wanted == issued
    case (.setUp(let wanted), .setup(let event)): wanted == event
    case (.revokeToken(let id), .tokenRevoked(let revoked)): revoked.id == id
    case (.join(let join), .nodeJoined), (.join(let join), .nodeReplaced):
      joined?.node == join.node && (type == .nodeReplaced) == (join.replaces != nil)
    case (.join(let join), .rolesSettled): join.replaces != nil
    case (.join(let join), .clusterFormed(let formed)): formed.first == join.node
    case (.leave(let id), .nodeLeft(let left)): left.node == id
    case (.removeNode, .nodeRemoved): true
    case (.changeRole(let change), _): setsRole(change)
    case (.changePolicy, .policyChanged), (.changePolicy, .clusterFormed): true
    case (.issueCertificate(let wanted), .certificateIssued(let issued)): wanted == issued
    case (.enterMaintenance, .maintenanceEntered), (.exitMaintenance, .maintenanceExited): true
    case (.foundDatastore, .datastoreFounded), (.recordBackup, .backupTaken),
      (.rotateCA, .kubernetesCARotated):
      true
    case (.refreshEndpoints(let wanted), _): setsEndpoints(wanted)
    case (.revokeToken, .clusterRecovered), (.revokeToken, .clusterImported),
      (.foundDatastore, .clusterRecovered), (.foundDatastore, .clusterImported):
      true
    default: false
    }
  }

  /// Returns whether this event gave the node these endpoints, or was the first to state them, in
  /// which case there was nothing to refresh.
  private func setsEndpoints(_ wanted: EndpointRefreshed) -> Bool {
    switch self {
    case .endpointRefreshed(let refreshed):
      wanted.node == refreshed.node && wanted.endpoints == refreshed.endpoints
    case .nodePromoted(let promoted):
      wanted.node == promoted.node && wanted.endpoints == promoted.endpoints
    case .nodeDemoted(let demoted):
      wanted.node == demoted.node && wanted.endpoints == demoted.endpoints
    case .clusterFormed(let formed): wanted.node == formed.first.id
    case .clusterImported(let imported): wanted.node == imported.first.id
    default: wanted.node == joined?.node.id
    }
  }

  /// Returns whether this event gave the node the requested role.
  private func setsRole(_ change: Command.ChangeRole) -> Bool {
    switch self {
    case .nodePromoted(let promoted):
      change.role == .controlPlane && change.target == promoted.node.description
    case .nodeDemoted(let demoted):
      change.role == .worker && change.target == demoted.node.description
    case .clusterFormed(let formed):
      change.role == formed.first.role && change.target == formed.first.id.description
    case .clusterImported(let imported):
      change.role == imported.first.role && change.target == imported.first.id.description
    default: change.role == joined?.node.role && change.target == joined?.node.id.description
    }
  }
}
