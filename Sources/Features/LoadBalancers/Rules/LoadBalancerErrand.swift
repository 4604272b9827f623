package import Basics
package import Membership
package import Projections

/// What the controller of load balancers needs from a machine.
package enum LoadBalancerErrand: Errand {
  /// Asks for the ports that the programs of a machine use.
  case listPorts(of: NodeID)
  /// Asks the link whether a node can hold an address that no machine has.
  case probe(Host)

  /// What the machine has found.
  package enum Answer: Equatable, Sendable {
    case ports(MachinePorts)
    case addressIsFree(Bool)
  }

  package var isReadOnly: Bool { true }
}
