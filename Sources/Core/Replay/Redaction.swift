// Removes from a history what must not be mailed: its `LoggedSecrets`, or much more. In the latter
// case, every address is replaced by one of the range for documentation (RFC 3849), always by the
// same one, and reasons and values are removed. Names, roles and times stay, so that the history
// can still be read and folded.

package import Basics
import EventLog
import Membership
import Raft
import Replication

/// Replaces parts of events, consistently over one history.
package struct Redaction: Sendable {
  /// Exports store this text, and a comparison of two needs the same one in both.
  package static let summary = "addresses, reasons and digests of invitations"
  /// The name of a redaction that leaves all else, so that the history can begin a cluster.
  package static let secretsSummary = "secrets"
  package var name: String { secrets == nil ? Self.summary : Self.secretsSummary }
  /// Nil if all goes that `summary` names.
  private var secrets: LoggedSecrets?
  private var hosts: [Host: Host] = [:]
  private var secretCount: UInt64 = 0

  /// Replaces addresses, reasons, values and the digests of all invitations.
  package init() {}

  /// Replaces only secrets. Returns nil if the history has none, so that it keeps its hashes.
  /// - Parameter last: the last index that is exported; nil for all.
  package init?(ofSecretsIn history: EventHistory, through last: UInt64? = nil, at now: Timestamp)
    throws
  {
    guard history.source.redaction == nil, history.first <= history.head else { return nil }
    let found = try LoggedSecrets(in: history, through: last ?? history.head, at: now)
    if found.isEmpty { return nil }
    secrets = found
  }

  /// Returns another text of the same cluster without the secrets.
  func hidden(in text: String) -> String { secrets?.hidden(in: text) ?? text }

  /// - Parameter hash: the new chain hash before the entry.
  /// - Throws: `HistoryError` if the entry cannot be decoded, and more than secrets have to go.
  mutating func apply(to entry: inout Entry, after hash: ChainHash) throws(HistoryError) {
    let original: Envelope
    do { original = try EventHistory.event(entry).envelope } catch {
      if secrets != nil { return }
      throw error
    }
    var envelope = secrets?.hidden(in: original) ?? original.redacted { redacted($0) }
    switch envelope.event {
    case .tokenIssued(let token) where secrets?.invitations.contains(token.id) ?? true:
      envelope.event = .tokenIssued(redacted(token))
    case .clusterImported(var imported) where imported.sourceIndex + 1 == entry.index:
      imported.sourceHash = Digest(bytes: hash.bytes) ?? imported.sourceHash
      envelope.event = .clusterImported(imported)
    default: break
    }
    // The fingerprint would confirm a guess of the value.
    if envelope.event.settings.contains(where: { $0.value == Envelope.redactedText }) {
      envelope.fingerprint = 0
    }
    if envelope != original || secrets == nil { entry.payload = envelope.encoded() }
  }

  private mutating func redacted(_ token: TokenIssued) -> TokenIssued {
    var token = token
    for place in token.secrets.indices {
      secretCount += 1
      token.secrets[place].hash = Digest(words: [0, 0, 0, secretCount])
    }
    return token
  }

  private mutating func redacted(_ endpoints: Endpoints) -> Endpoints {
    Endpoints(
      cluster: redacted(endpoints.cluster), datastore: endpoints.datastore.map { redacted($0) },
      apiserver: endpoints.apiserver.map { redacted($0) },
      extra: endpoints.extra.map { redacted($0) })
  }

  private mutating func redacted(_ address: Address) -> Address {
    let number = hosts.count + 1
    let host = hosts[address.host] ?? .ipv6(high: 0x2001_0db8 << 32, low: UInt64(number))
    hosts[address.host] = host
    return Address(host: host, port: address.port) ?? address
  }
}

extension EventHistory {
  /// Returns a copy in memory, with that redaction.
  func redacted(_ redaction: Redaction) throws -> EventHistory {
    var bytes: [UInt8] = []
    try export(redaction: redaction) { bytes += $0 }
    return EventHistory(try ExportSource(bytes, name: source.name))
  }
}
