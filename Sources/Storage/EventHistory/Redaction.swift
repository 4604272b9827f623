// Removes from a history what must not be mailed. Every address is replaced by one of the range for
// documentation (RFC 3849), always by the same one, and reasons are removed. Names, roles and times
// stay, so that the history can still be read and folded.
//
// The digest of an invitation's secret is the key with which a server proves itself to a machine
// that joins with `--token-file`, so a number takes its place.

import Basics
import Membership
import Raft
import Schema

/// Replaces addresses, reasons and the digests of secrets, consistently over one history.
package struct Redaction: Sendable {
  package static let summary = "addresses, reasons and digests of invitations"
  package var name: String { Self.summary }
  private var hosts: [Host: Host] = [:]
  private var secretCount: UInt64 = 0

  package init() {}

  /// - Throws: `HistoryError` if the entry cannot be decoded, since it could not be redacted.
  mutating func apply(to entry: inout Entry) throws(HistoryError) {
    var envelope = try EventHistory.event(entry).envelope.redacted { redacted($0) }
    if case .tokenIssued(let token) = envelope.event {
      envelope.event = .tokenIssued(redacted(token))
    }
    entry.payload = envelope.encoded()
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
