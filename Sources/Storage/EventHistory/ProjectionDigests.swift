// Every view of a state as text, with its SHA-256, to compare a rebuilt history with a running
// node. Ages count from the time of the last event, so the digests depend on the log alone.

package import Basics
import Crypto
package import Membership
package import PlainText
import Projections
import Schema

/// The digests of all views at one index.
package struct ProjectionDigests: Hashable, Sendable {
  package struct Entry: Hashable, Sendable {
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
    entries = Self.texts(cluster, now: cluster.lastTime).map {
      Entry(name: $0.name, digest: Self.digest($0.text))
    }
    // This covers what no view shows: hashes of secrets, keys, indexes.
    entries.append(Entry(name: "state", digest: hex(SHA256.hash(data: cluster.packed().bytes))))
    if cluster.remembersCommands {
      entries.append(Entry(name: "commands", digest: Self.digest(Self.commands(cluster))))
    }
  }

  private static func digest(_ text: String) -> String {
    hex(SHA256.hash(data: Array(text.utf8)))
  }

  /// Returns each view with its name.
  package static func texts(_ cluster: Cluster, now: Timestamp) -> [(name: String, text: String)] {
    let report = StatusReport(cluster, now: now, observedHealth: nil, basis: .replayed)
    let provider = try? ProviderFile.render(EndpointList(cluster).apiservers)
    return [
      ("status", Self.withoutIndexLine(report.pretty)),
      ("nodes", report.nodes.table(wide: true, showsMaintenance: false).render()),
      ("tokens", TokenList(cluster, now: now).table(showsIssuer: false).render()),
      ("provider.yaml", provider ?? "(not written: no api server)\n"),
      ("facts", Facts(cluster).text),
    ]
  }

  /// Removes the line with index and time, which changes with every event.
  private static func withoutIndexLine(_ text: String) -> String {
    text.split(separator: "\n", omittingEmptySubsequences: false)
      .filter { !$0.hasPrefix("as of index") }.joined(separator: "\n")
  }

  /// Returns the executed commands, which are kept so that none is executed twice.
  private static func commands(_ cluster: Cluster) -> String {
    cluster.recentCommands.all.map {
      "\($0.command) \($0.fingerprint) \($0.first) \($0.latest) \($0.time.milliseconds)\n"
    }.joined() + "\(cluster.recentCommands.forgottenUntil?.milliseconds ?? -1)\n"
  }

  /// Returns the names of the views that differ.
  package func differences(from other: ProjectionDigests) -> [String] {
    entries.filter { entry in other.entries.first { $0.name == entry.name } != entry }.map(\.name)
  }

  package var document: JSONValue {
    .answer([
      ("index", .number(index)),
      ("digests", .object(entries.map { ($0.name, .string($0.digest)) })),
    ])
  }
}
