package import Basics

/// What any controller can ask its own machine about another host.
package enum HostErrand: Errand {
  case resolve(Host)
  /// Opens a TCP connection, and closes it.
  case connect(Host, port: UInt16)
  /// Connects to the address of a Service, which this node's API server has to reach. It
  /// always succeeds on a node that runs none.
  case connectToService(Host, port: UInt16)

  /// What the machine has found.
  package enum Answer: Equatable, Sendable {
    /// The IP address of a name; the name itself if it has none.
    case resolved(Host)
    case accepts(Bool)
  }

  package var isReadOnly: Bool { true }
}
