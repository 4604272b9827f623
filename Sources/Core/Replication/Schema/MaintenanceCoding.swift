// Encodes what the log records about maintenance and the cluster's policy.

import Basics
import Membership
import SwiftProtobuf

extension WireMaintenanceEntered {
  init(_ event: MaintenanceEntered) {
    self.init()
    node = event.node.rawValue
    if let time = event.until { until = time.milliseconds }
  }
}

extension MaintenanceEntered {
  init(_ wire: WireMaintenanceEntered) throws(MalformedData) {
    self.init(
      node: try nodeID(wire.node, "MaintenanceEntered.node"),
      until: wire.hasUntil ? Timestamp(milliseconds: wire.until) : nil)
  }
}

extension WirePolicyChanged {
  init(_ event: PolicyChanged) {
    self.init()
    if let count = event.voters { voters = count }
    if let count = event.standbys { standbys = count }
    if let time = event.suspectAfter { suspectAfter = time }
    if let time = event.recoverAfter { recoverAfter = time }
    if let wanted = event.spread { spread = wanted }
    if let size = event.datastoreLimit { datastoreLimit = size }
  }
}

extension PolicyChanged {
  init(_ wire: WirePolicyChanged) {
    self.init(
      voters: wire.hasVoters ? wire.voters : nil, standbys: wire.hasStandbys ? wire.standbys : nil,
      suspectAfter: wire.hasSuspectAfter ? wire.suspectAfter : nil,
      recoverAfter: wire.hasRecoverAfter ? wire.recoverAfter : nil,
      spread: wire.hasSpread ? wire.spread : nil,
      datastoreLimit: wire.hasDatastoreLimit ? wire.datastoreLimit : nil)
  }
}
