// Encodes the events that change roles.

import Basics
import Membership
import SwiftProtobuf

extension WireRoleAssigned {
  init(_ event: RoleAssigned) {
    self.init()
    assignments = event.assignments.map(WireRoleAssigned.Assignment.init)
    cause = Cause(event.cause)
    if let departure = event.departing {
      departing = .with {
        $0.node = departure.node.rawValue
        $0.kind = WireRoleAssigned.Departing.Kind(departure.kind)
        $0.forced = departure.forced
      }
    }
    joint = event.joint
  }
}

extension WireRoleAssigned.Assignment {
  init(_ assignment: RoleAssigned.Assignment) {
    self.init()
    node = assignment.node.rawValue
    role = WireDatastoreRole(assignment.role)
  }
}

extension RoleAssigned.Assignment {
  init(_ wire: WireRoleAssigned.Assignment) throws(MalformedData) {
    self.init(
      node: try nodeID(wire.node, "RoleAssigned.Assignment.node"),
      role: wire.role == .none
        ? nil : try enumValue(wire.role, as: DatastoreRole.self, "RoleAssigned.Assignment.role"))
  }
}

extension WireNodeReplaced {
  init(_ event: NodeReplaced) {
    self.init()
    node = event.node.rawValue
    replacement = WireNodeRecord(event.joined)
    token = event.joined.token.rawValue
    if let files = event.joined.bundle { bundle = blob(files.bytes) }
    assignments = event.assignments.map(WireRoleAssigned.Assignment.init)
    joint = event.joint
  }
}

extension NodeReplaced {
  init(_ wire: WireNodeReplaced) throws(MalformedData) {
    guard wire.hasReplacement else { throw .missing("NodeReplaced.replacement") }
    self.init(
      node: try nodeID(wire.node, "NodeReplaced.node"),
      joined: NodeJoined(
        node: try NodeRecord(wire.replacement),
        token: try tokenID(wire.token, "NodeReplaced.token"),
        bundle: wire.bundle.isEmpty ? nil : try digest(wire.bundle, "NodeReplaced.bundle")),
      assignments: try wire.assignments.map { (wire) throws(MalformedData) in
        try RoleAssigned.Assignment(wire)
      },
      joint: wire.joint)
    joined.hasDetails = wire.replacement.hasDetails
  }
}

extension WireRoleAssigned.Cause {
  init(_ cause: RoleAssigned.Cause) {
    switch cause {
    case .joined: self = .joined
    case .shortage: self = .shortage
    case .surplus: self = .surplus
    case .replaced: self = .replaced
    case .spread: self = .spread
    case .departure: self = .departure
    case .maintenance: self = .maintenance
    }
  }
}

extension WireRoleAssigned.Departing.Kind {
  init(_ kind: RoleAssigned.Departing.Kind) {
    switch kind {
    case .leave: self = .leave
    case .remove: self = .remove
    case .demote: self = .demote
    }
  }
}

extension RoleAssigned {
  init(_ wire: WireRoleAssigned) throws(MalformedData) {
    var departing: Departing?
    if wire.hasDeparting {
      departing = Departing(
        node: try nodeID(wire.departing.node, "RoleAssigned.Departing.node"),
        kind: try enumValue(
          wire.departing.kind, as: Departing.Kind.self, "RoleAssigned.Departing.kind"),
        forced: wire.departing.forced)
    }
    self.init(
      assignments: try wire.assignments.map { (wire) throws(MalformedData) in try Assignment(wire)
      },
      cause: try enumValue(wire.cause, as: Cause.self, "RoleAssigned.cause"),
      departing: departing, joint: wire.joint)
  }
}

extension NodeDemoted {
  init(_ wire: WireNodeDemoted) throws(MalformedData) {
    guard wire.hasEndpoints else { throw .missing("NodeDemoted.endpoints") }
    self.init(
      node: try nodeID(wire.node, "NodeDemoted.node"), endpoints: try Endpoints(wire.endpoints))
  }
}
