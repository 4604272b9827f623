package import Basics
package import Membership
package import Projections
package import TraefikReports

/// What a controller needs from a machine rather than from Kubernetes.
package enum Errand: Hashable, Sendable {
  /// The feature that owns one of these two kinds runs it.
  case volume(VolumeErrand)
  case ingress(IngressErrand)
  /// Runs the operator's program that switches a machine off.
  case switchOff(NodeID, outage: UInt64)
  /// Asks for the ports that the programs of a machine use.
  case listPorts(of: NodeID)
  /// Asks the link whether a node can hold an address that no machine has.
  case probe(Host)
  case resolve(Host)
  /// Opens a TCP connection, and closes it.
  case connect(Host, port: UInt16)
  /// Connects to the address of a Service, which this node's API server has to reach. It
  /// always succeeds on a node that runs none.
  case connectToService(Host, port: UInt16)
  case readKubeletCA

  /// Whether it changes nothing, and so needs neither leadership nor a majority.
  var isReadOnly: Bool {
    switch self {
    case .volume(let errand): errand.isReadOnly
    case .ingress(let errand): errand.isReadOnly
    case .switchOff: false
    case .listPorts, .probe, .resolve, .connect, .connectToService, .readKubeletCA: true
    }
  }
}

/// The answer to an `Errand`.
package enum ErrandResult: Equatable, Sendable {
  case directory(path: String)
  case noDirectory
  case isUnchanged(Bool)
  case jobEnded(VolumeJobResult)
  case switchedOff
  /// The problem is nil if the operator has no such program.
  case notSwitchedOff(problem: String?)
  case ports(MachinePorts)
  /// When a certificate is valid; nil if there is no certificate.
  case validity(ClosedRange<Timestamp>?)
  case routes([TraefikRoute], pod: String)
  case log(TraefikLog)
  /// Why Traefik's routes or its log cannot be read.
  case noAnswer(String)
  case addressIsFree(Bool)
  /// The IP address of a name; the name itself if it has none.
  case resolved(Host)
  case accepts(Bool)
  /// The certificates differ at each reading. Those of the Kubernetes CA, `root`, do not.
  case ca(certificates: String, root: String)
  case ordered(OrderOutcome)
}

/// What became of the attempts at an errand.
package struct ErrandReply: Sendable {
  /// The last answer, which a later failure does not remove.
  package var result: ErrandResult?
  /// Why the last attempt failed; nil if it has not.
  package var failure: ChangeFailure?
  /// When the last attempt ended.
  package var time: Instant
}
