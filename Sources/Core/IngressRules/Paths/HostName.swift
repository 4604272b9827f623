/// The hosts of Ingresses and certificates.
package enum HostName {
  /// Returns `*.example.org` for `shop.example.org`.
  package static func wildcard(above host: String) -> String { "*" + host.drop { $0 != "." } }

  package static func covers(_ names: some Collection<String>, _ host: String) -> Bool {
    names.contains(host) || names.contains(wildcard(above: host))
  }
}
