// Over a direct route, a connection to another node's pod has this node's address as its source.
// WireGuard drops that source, and the kernel keeps it for as long as the client sends. Once the
// kernel has forgotten the connection, the next packet gets a source that WireGuard takes.

import Basics
import Membership
import Platform

/// The connections that lose their way when a direct route gives way to WireGuard.
enum StrandedConnections {
  /// Has the kernel forget the connections from a node's address to the pods of some ranges.
  static func forget(from host: Host, to ranges: Set<AddressRange>) async throws {
    // The doctor reports a machine without that program.
    guard !ranges.isEmpty, LocalMachine.find("conntrack") != nil else { return }
    let fromHost = ["--reply-dst", "\(host)"]
    let listing = try await LocalMachine.run(["conntrack", "--dump"] + fromHost)
    // conntrack takes no range for that end.
    for pod in destinations(in: listing, within: ranges) {
      let answer = try await LocalMachine.attempt(
        ["conntrack", "--delete", "--reply-src", "\(pod)"] + fromHost)
      // The exit code is 1 if they have ended meanwhile.
      guard answer.code == 0 || answer.errors.firstRange(of: "flow entries") != nil else {
        throw answer.failure(of: "conntrack")
      }
    }
  }

  /// Returns the addresses in some ranges that answer the connections which conntrack has listed.
  static func destinations(in listing: String, within ranges: Set<AddressRange>) -> Set<Host> {
    let hosts = listing.split(separator: "\n").compactMap { line -> Host? in
      let sources = line.split(separator: " ").filter { $0.hasPrefix("src=") }
      return sources.last.flatMap { AddressRange.host(in: String($0.dropFirst("src=".count))) }
    }
    return Set(hosts).filter { host in ranges.contains { $0.contains(host) } }
  }

  /// Returns the ranges of pods whose direct route gives way to WireGuard.
  static func ranges(from old: Set<NetworkEntry>, to new: Set<NetworkEntry>) -> Set<AddressRange> {
    var ranges: Set<AddressRange> = []
    // Connections through the tunnel are masqueraded, so the kernel forgets them by itself. A
    // single address is that of the probes.
    for case .route(let range, _, false) in old
    where !range.isSingle && new.contains(.encrypted(range)) {
      ranges.insert(range)
    }
    return ranges
  }
}
