// Where the datastore serves clients over the network.

package import Basics
import Membership
package import Platform

/// An address for clients of the datastore, from `--datastore-api`.
package struct DatastoreAPIAddress: Hashable, Sendable, CustomStringConvertible {
  package var host: Host
  package var port: Int
  /// Whether it serves without TLS. Only other programs on this machine can reach it then.
  package var isPlain: Bool

  /// Reads `ADDRESS:PORT`, `https://ADDRESS:PORT`, or `http://127.0.0.1:PORT` for plain text.
  /// - Throws: `Failure` with exit code 2.
  package init(parsing text: String) throws(Failure) {
    let isPlain = text.hasPrefix("http://")
    let rest =
      isPlain ? text.dropFirst(7) : text.hasPrefix("https://") ? text.dropFirst(8) : text[...]
    let address: Address
    do throws(Address.Invalid) {
      address = try Address(parsing: String(rest))
    } catch {
      throw Failure(
        "--datastore-api \(quoted(text)): \(error); an address is like 10.0.0.1:2379", .usage)
    }
    guard !isPlain || address.host.isLoopback else {
      throw Failure(
        "--datastore-api \(quoted(text)): without TLS, every machine that reaches this address "
          + "could read all secrets of Kubernetes. Leave out http:// to serve clients with a "
          + "certificate", .usage)
    }
    host = address.host
    port = Int(address.port)
    self.isPlain = isPlain
  }

  /// The URL of another node with the same port.
  package func url(on host: Host) -> String {
    "\(isPlain ? "http" : "https")://\(host.bracketed):\(port)"
  }

  package var description: String { url(on: host) }
}
