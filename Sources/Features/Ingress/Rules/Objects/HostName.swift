import Basics

/// The hosts of Ingresses and certificates.
package enum HostName {
  /// Returns `*.example.org` for `shop.example.org`.
  package static func wildcard(above host: String) -> String { "*" + host.drop { $0 != "." } }

  package static func covers(_ names: some Collection<String>, _ host: String) -> Bool {
    names.contains(host) || names.contains(wildcard(above: host))
  }

  /// Returns whether some request is for both hosts. An empty one stands for any host.
  static func overlap(_ one: String, _ other: String) -> Bool {
    one.isEmpty || other.isEmpty || covers([one], other) || covers([other], one)
  }

  /// Returns whether the API server takes it as the host of a rule. It refuses an IP address.
  static func fitsRule(_ host: String) -> Bool {
    NodeName.rfc1123Error(String(host.trimmingPrefix("*."))) == nil
      && !host.allSatisfy { $0.isNumber || $0 == "." }
  }
}
