package import NodeKit

/// Whether this node has chosen the tunnel for all its peers. The log then gets its address without
/// a link, so that the peers, also those of earlier releases, choose the same.
package struct TunnelChoice: Sendable {
  private let directory: DataDirectory

  package init(_ directory: DataDirectory) { self.directory = directory }

  private var mark: String { directory.components + "/takes-tunnel" }

  package var isTaken: Bool { directory.exists(mark) }

  package func set(_ isTaken: Bool) throws {
    guard isTaken != self.isTaken else { return }
    if isTaken { try directory.write([], to: mark) } else { try directory.remove(mark) }
  }

  /// Takes the tunnel if firewalld runs. Over a direct route, what another machine sends to a pod
  /// has that machine's address, and firewalld lets only the pods' addresses through.
  package func followFirewall() async throws {
    if !isTaken, try await Firewalld.rules() != nil { try set(true) }
  }
}
