package import NIOCore

/// The timeouts and limits of a proxy.
package struct ProxyOptions: Hashable, Sendable {
  /// How the proxy checks its servers.
  package enum Check: Hashable, Sendable {
    /// No checks; only clients detect failures.
    case none
    /// The server accepts a connection.
    case connect
    /// The server completes a TLS handshake; verifying its certificate is up to the clients.
    case handshake
    /// The server answers `GET /readyz` over TLS, with a status below 500. While it answers `ok`,
    /// it is asked on the same connection, which spares it the handshakes.
    case readyz
  }

  /// How long one server may take to accept a connection.
  package var connectTimeout = TimeAmount.seconds(1)
  /// How long a server may take for its first byte after a complete ClientHello, if another server
  /// is left to try.
  package var firstByteTimeout = TimeAmount.seconds(1)
  package var check = Check.readyz
  /// What that check asks for.
  package var readinessPage: String = "/readyz"
  /// The page for an API server that muster runs. Its checks `etcd` and `etcd-readiness` make the
  /// same read, which a majority has to confirm, so one of them is enough.
  package static let ownReadinessPage: String = "/readyz?exclude=etcd"
  /// Whether the answer 403 fails a check. An API server that lets everybody read `/readyz` says
  /// it while it starts, and then refuses its clients, too.
  package var isForbiddenUnready: Bool = false
  /// The time between two checks of a healthy server; others are checked more often. With
  /// `checkTimeout`, it makes the 3 s after which a dead machine is noticed at the latest.
  package var checkInterval = TimeAmount.milliseconds(1500)
  /// How long one check may take.
  package var checkTimeout = TimeAmount.milliseconds(1500)
  /// How long a server may be silent or unready before all its connections are closed, if another
  /// server is ready. After the end of its first failed check, half of this time is enough.
  package var failoverDelay = TimeAmount.milliseconds(2500)
  /// How long connections to a removed server may go on.
  package var drainGrace = TimeAmount.minutes(10)
  /// How long a server may leave every check unanswered before its silent connections are closed,
  /// if no other server is ready.
  package var silenceLimit = TimeAmount.seconds(10)
  /// The most clients at one time; further ones wait.
  package var maxConnections = 8192
  /// A client whose file descriptor has this number or a higher one is turned away.
  package var descriptorCeiling = Int.max
  /// The number of threads that serve clients.
  package var threads = 2

  package init() {}
}

/// A notice for the operator's log.
package enum ProxyNotice: Hashable, Sendable, CustomStringConvertible {
  case down(HostPort, why: String)
  case up(HostPort)
  case allDown
  /// Connections were closed because their server is gone, or cannot serve.
  case connectionsClosed(HostPort, connections: Int)
  case connectionLimitReached(limit: Int)
  case noDescriptors(String)
  case ownAddress(HostPort)

  package var description: String {
    switch self {
    case .down(let server, let why): "API server \(server) is passed over: it \(why)"
    case .up(let server): "API server \(server) is used again"
    case .allDown: "no API server is known to be well: each client tries all of them"
    case .connectionsClosed(let server, let count):
      "closed \(count) connections to \(server): it does not serve"
    case .connectionLimitReached(let limit):
      "\(limit) connections are open, the limit of this proxy: further clients wait until one ends"
    case .noDescriptors(let text):
      "a client could not be served: \(text); the limit of open files (ulimit -n) is too low, or "
        + "something leaks them; trying again"
    case .ownAddress(let address):
      "\(address) is this proxy itself: it is left out of the list of API servers"
    }
  }

  package var isWarning: Bool {
    if case .up = self { return false }
    return true
  }
}

/// Counters since the proxy was created.
package struct ProxyCounters: Hashable, Sendable {
  /// Clients that connected.
  package var accepted: UInt64 = 0
  /// Clients that were connected to a server.
  package var connected: UInt64 = 0
  /// Attempts with one server that failed, while connecting or before its first byte.
  package var failures: UInt64 = 0
  /// Clients closed because every listed server failed.
  package var allServersFailed: UInt64 = 0
  /// Clients closed because the list was empty.
  package var withoutBackend: UInt64 = 0
  package var bytesToBackends: UInt64 = 0
  package var bytesToClients: UInt64 = 0
  /// Clients connected now.
  package var open: Int = 0

  package init() {}
}

/// A server of a proxy.
package struct ProxyBackend: Hashable, Sendable {
  package var address: HostPort
  /// Why the proxy avoids the server; nil while it is healthy.
  package var failureReason: String?
  package var connections: Int
  /// Whether the server is listed, or was removed and still has connections.
  package var isListed: Bool
  /// Whether it passed its last check.
  package var isReady: Bool
}
