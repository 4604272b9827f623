// provider.yaml byte for byte as MicroK8s writes it, so that its proxy, a real traefik and muster's
// own proxy can load it. An empty list is never rendered: it makes workers forget their control
// plane.

package import Basics
import Membership

/// The text of a worker's provider.yaml.
package enum ProviderFile {
  /// The error for an empty list of API servers.
  package struct Empty: Error, Hashable, Sendable, CustomStringConvertible {
    package init() {}
    package var description: String {
      "provider.yaml was not written: the list of API servers is empty"
    }
  }

  /// Returns the file's text, with sorted servers, each once. Throws for an empty list.
  package static func render(_ servers: [Address]) throws(Empty) -> String {
    let lines = try serverLines(servers).map { "        \($0)\n" }
    return """
      tcp:
        routers:
          Router-1:
            rule: HostSNI(`*`)
            service: kube-apiserver
            tls:
              passthrough: true
        services:
          kube-apiserver:
            loadBalancer:
              servers:

      """ + lines.joined()
  }

  /// Returns the list's items, one per line and not indented. Throws for an empty list.
  package static func serverLines(_ servers: [Address]) throws(Empty) -> [String] {
    guard !servers.isEmpty else { throw Empty() }
    return Set(servers.map(\.description)).sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
      .map { "- address: \(quoted($0))" }
  }

  /// Quotes an address that begins with a bracket: a plain YAML scalar must not.
  private static func quoted(_ text: String) -> String {
    text.hasPrefix("[") ? "'\(text)'" : text
  }
}
