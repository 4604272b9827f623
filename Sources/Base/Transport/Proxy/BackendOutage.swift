// Decides when clients must leave a server that fails its checks. A value without sockets or
// clocks.
//
// Without a leader, the datastore makes all API servers fail together, and closing connections
// would only add to the trouble. So clients leave a server only on fresh evidence that another one
// serves.

import Basics

/// An unbroken series of failed checks of one server.
struct BackendOutage: Equatable {
  /// How a check failed.
  enum Kind: Equatable {
    /// It did not answer.
    case silent
    /// It said that it is not ready.
    case unready
    /// It accepts no connections. Those that it had are closed, or it is finishing their requests.
    case closed
    /// It said that it shuts down. It finishes its requests, and sends its clients away by itself.
    case shuttingDown
  }

  /// How the last check failed.
  var kind: Kind
  /// When the first failed check began and ended.
  let since: Instant
  let noticed: Instant
  /// Whether connections from before the outage may be open, and wait in vain.
  var holdsOldClients: Bool

  var holdsClients: Bool { kind == .silent || kind == .unready }
}

/// A server that has failed its checks for a while, although another one is ready.
package struct ProxyOutage: Hashable, Sendable {
  /// Its IP address and port.
  package var address: HostPort
  package var duration: Duration
  /// Whether clients that connected before the outage may still wait for it.
  package var holdsClients: Bool
}

extension BackendTable {
  /// Records the result of a check.
  /// - Parameter failure: nil if the server passed.
  mutating func checked(_ id: ID, failure: BackendOutage.Kind?, began: Instant, at now: Instant) {
    change(id) { backend in
      guard let failure else { return (backend.outage, backend.lastPassed) = (nil, began) }
      // The time of an orderly shutdown does not count towards an outage.
      let earlier = backend.outage?.kind == .shuttingDown ? nil : backend.outage
      var outage =
        earlier
        ?? BackendOutage(
          kind: failure, since: began, noticed: now, holdsOldClients: backend.outage == nil)
      outage.kind = failure
      outage.holdsOldClients = outage.holdsOldClients && outage.holdsClients
      backend.outage = outage
    }
  }

  /// Returns the servers that fail while another one is known to serve, with their outages.
  /// - Parameter settling: how long the other one must have been healthy. Servers that failed for
  ///   the same reason as it did pass a check in this time.
  func replaceable(at now: Instant, settling: Duration) -> [(
    backend: Backend, outage: BackendOutage
  )] {
    let evidence = backends.filter {
      $0.isListed && $0.failure == nil && now >= $0.recoveredAt.map { $0 + settling } ?? .zero
    }.compactMap(\.lastPassed).max()
    return backends.compactMap { backend in
      guard let outage = backend.outage, outage.kind != .shuttingDown, let evidence,
        evidence >= outage.noticed
      else { return nil }
      return (backend, outage)
    }
  }
}
