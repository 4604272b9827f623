// Removes from a history what must not be mailed. Every address is replaced by one of the range for
// documentation (RFC 3849), always by the same one, and reasons are removed. Names, roles and times
// stay, so that the history can still be read and folded.

import Membership
import Raft
import Schema

/// Replaces addresses and reasons, consistently over one history.
package struct Redaction: Sendable {
  package static let summary = "addresses and reasons"
  package var name: String { Self.summary }
  private var hosts: [Host: Host] = [:]

  package init() {}

  /// - Throws: `HistoryError` if the entry cannot be decoded, since it could not be redacted.
  mutating func apply(to entry: inout Entry) throws(HistoryError) {
    let envelope = try History.event(entry).envelope
    entry.payload = envelope.redacted { redacted($0) }.encoded()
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
