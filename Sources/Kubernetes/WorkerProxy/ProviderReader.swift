// Reads provider.yaml more strictly than traefik, which drops an address without a port, accepts
// port 0, and loads one half of a truncated file. Such a list would send clients nowhere, so a file
// with any error is rejected as a whole.

package import Basics
import Membership
import NodeKit
package import Platform

/// Reads the API servers of a provider.yaml.
package enum ProviderReader {
  /// Returns the addresses in the order of the file.
  /// - Throws: `Failure` (exit code 65) with the file, the line and the problem.
  package static func addresses(_ bytes: [UInt8], file: String) throws(Failure) -> [Address] {
    do throws(TextError) {
      return try addresses(in: try servers(in: try YAMLDocument(bytes)))
    } catch {
      throw Failure(file, error)
    }
  }

  /// Returns the YAML node of the list.
  static func servers(in document: YAMLDocument) throws(TextError) -> YAMLNode {
    guard var node = document.root else { throw TextError("it is empty") }
    for name in ["tcp", "services", "kube-apiserver", "loadBalancer", "servers"] {
      guard let next = node[name] else {
        throw TextError(
          line: node.line, "\(name) is missing of tcp.services.kube-apiserver.loadBalancer.servers")
      }
      node = next
    }
    return node
  }

  private static func addresses(in servers: YAMLNode) throws(TextError) -> [Address] {
    guard let list = servers.list else {
      throw TextError(line: servers.line, "servers is not a list")
    }
    var seen: Set<Address> = []
    var out: [Address] = []
    for server in list {
      guard let field = server["address"], case .text(let text, _) = field.content else {
        throw TextError(line: server.line, "a server needs an address: HOST:PORT")
      }
      // Both have several colons, for which the parser would give advice on IPv6.
      if text.contains("://") {
        throw TextError(line: field.line, "an address is HOST:PORT, not a URL")
      }
      if text.contains(",") {
        throw TextError(
          line: field.line, "give each server a line of its own: - address: HOST:PORT")
      }
      let address: Address
      do throws(Address.Invalid) {
        address = try Address(parsing: text)
      } catch {
        throw TextError(line: field.line, "\(error)")
      }
      guard seen.insert(address).inserted else {
        throw TextError(line: server.line, "\(address) is listed twice")
      }
      out.append(address)
    }
    guard !out.isEmpty else {
      throw TextError(line: servers.line, "the list of servers is empty")
    }
    return out
  }
}
