// Digests of a state, to compare a rebuilt history with a running node, and nodes with each other.
// Every view is a function of the state, so no view's text is hashed.

import Basics
import Crypto
package import Membership
import Replication

/// The digests of the state at one index.
package struct StateDigests: Hashable, Sendable {
  package struct Entry: Hashable, Codable, Sendable {
    package var name: String
    /// Hex SHA-256.
    package var digest: String
    package init(name: String, digest: String) {
      self.name = name
      self.digest = digest
    }
  }
  package var index: UInt64
  package var entries: [Entry]

  package init(index: UInt64, entries: [Entry]) {
    self.index = index
    self.entries = entries
  }

  package init(_ cluster: Cluster) {
    index = cluster.lastIndex
    entries = [Entry(name: "state", digest: hex(SHA256.hash(data: cluster.packed().bytes)))]
    if cluster.remembersCommands {
      entries.append(
        Entry(name: "commands", digest: hex(SHA256.hash(data: Self.commands(cluster)))))
    }
  }

  /// Returns the executed commands, which are kept so that none is executed twice.
  private static func commands(_ cluster: Cluster) -> [UInt8] {
    let lines = cluster.recentCommands.all.map {
      "\($0.command) \($0.fingerprint) \($0.first) \($0.latest) \($0.time.milliseconds)\n"
    }
    let end = "\(cluster.recentCommands.forgottenUntil?.milliseconds ?? -1)\n"
    return Array((lines.joined() + end).utf8)
  }

  /// Returns the names of the digests that differ.
  package func differences(from other: StateDigests) -> [String] {
    entries.filter { !other.entries.contains($0) }.map(\.name)
  }
}
