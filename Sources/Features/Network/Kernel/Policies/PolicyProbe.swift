import Platform

/// Tries connections that the table of the NetworkPolicies forbids, from the probes' pod to their
/// outside. A table can be there without effect, as when one chain was flushed.
enum PolicyProbe {
  /// The port that is closed by the rules for senders, and the one closed by those for receivers.
  static let sentPort: UInt16 = 8471
  static let receivedPort: UInt16 = 8472
  /// Both ends are in this kernel, which mostly answers before `connect` returns.
  private static let delay = Duration.milliseconds(10)

  /// Returns whether such a connection gets through. It does not where the probes have no place.
  static func findsLeak() async -> Bool {
    // The probe of the network reports a place that takes no socket.
    let attempts = [sentPort, receivedPort].compactMap { try? begin(at: $0) }
    guard (try? await Task.sleep(for: delay)) != nil else { return false }
    // A connection that fails is what the table should bring about.
    return attempts.contains { (try? $0.client.isConnected()) == true }
  }

  private static func begin(at port: UInt16) throws -> (server: ProbeSocket, client: ProbeSocket) {
    let server = try ProbeSocket(.tcp, in: ProbeNamespaces.outside)
    try server.listen(port: port)
    let client = try ProbeSocket(.tcp, in: ProbeNamespaces.pod)
    client.leaveHandshakeOpen()
    try client.connect(to: ProbeNamespaces.outsideAddress(isIPv6: false), port: port)
    return (server, client)
  }
}
