import Platform
import PodNetwork

/// Keeps the port open at which the probes knock, in both of their places.
struct ProbePorts {
  private var sockets: [String: (namespace: UInt64, socket: ProbeSocket)] = [:]

  /// Opens it again in a place that was made anew.
  /// - Parameter hasIPv6: whether the pods have that family. A kernel may lack it.
  mutating func keepOpen(hasIPv6: Bool) async throws {
    let ports = [
      ProbeNamespaces.pod: ProbeNamespaces.podPort,
      ProbeNamespaces.outside: ProbeNamespaces.outsidePort,
    ]
    for (place, port) in ports {
      guard let namespace = try await LocalMachine.status(of: place)?.inode else {
        throw Failure("\(place) is missing")
      }
      if let open = sockets[place], open.namespace == namespace {
        open.socket.dropConnections()
        continue
      }
      let socket = try ProbeSocket(.tcp, isIPv6: hasIPv6, in: place)
      try socket.listen(port: port)
      sockets[place] = (namespace, socket)
    }
  }
}
