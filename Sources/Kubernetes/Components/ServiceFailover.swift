// Moves pods off an API server that failed. They reach it through the Service `kubernetes`, not
// through muster's proxy.
//
// Kubernetes by itself takes up to 25 s to drop a dead server from that Service, and never ends the
// open connections to one that only lacks its datastore.

import Platform
package import Transport

/// What to do about an outage that the proxy observes.
package struct ServiceFailover: Equatable, Sendable {
  /// Whether to take the server out of the Service. It puts itself back once it can write again.
  package var removesEndpoint: Bool
  /// Whether to reset the connections that pods on this machine have to it.
  package var resetsConnections: Bool

  package init(_ outage: ProxyOutage) {
    removesEndpoint = (.seconds(1) ..< .seconds(25)).contains(outage.duration)
    // This is repeated, since kube-proxy may lead a connection to the same server again at first.
    resetsConnections = outage.holdsClients && outage.duration < .seconds(15)
  }

  /// Ends the connections that kube-proxy's rules have led to a server.
  /// - Throws: `Failure` if the program conntrack is missing or fails.
  package static func resetConnections(to server: HostPort) async throws {
    // Without its entry, the next packet of a connection reaches another server, which resets it.
    let answer = try await LocalMachine.attempt([
      "conntrack", "--delete", "--family",
      server.host.contains(":") ? "ipv6" : "ipv4", "--proto", "tcp", "--dst-nat", "--reply-src",
      server.host, "--reply-port-src", "\(server.port)",
    ])
    guard answer.code == 0 || answer.errors.contains("flow entries") else {
      throw answer.failure(of: "conntrack")
    }
    // That packet may be many seconds away. Most kernels can end the socket at once.
    guard let filter = socketFilter(for: answer.text) else { return }
    for place in [[], ["ip", "-all", "netns", "exec"]] {
      // On the other kernels, the connection ends with its next packet.
      _ = try? await LocalMachine.run(
        place + ["ss", "--kill", "--tcp", "--numeric", filter])
    }
  }

  /// Returns a filter for ss(8) that matches the established connections in conntrack's output;
  /// nil if there are none.
  static func socketFilter(for flows: String) -> String? {
    let sockets = flows.split(separator: "\n").compactMap { line -> String? in
      let words = line.split(separator: " ").drop { $0 != "ESTABLISHED" }.dropFirst()
      // The first four values are what the client sees.
      let values = zip(["src=", "dst=", "sport=", "dport="], words).compactMap { key, word in
        word.hasPrefix(key) ? String(word.dropFirst(key.count)) : nil
      }
      guard values.count == 4, let own = Int(values[2]), let other = Int(values[3]) else {
        return nil
      }
      return "( src \(HostPort(values[0], own)) and dst \(HostPort(values[1], other)) )"
    }
    // An argument may have 128 KiB.
    return sockets.isEmpty ? nil : sockets.prefix(1000).joined(separator: " or ")
  }
}
