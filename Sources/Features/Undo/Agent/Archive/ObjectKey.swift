import Basics
import Membership
import Platform

/// The key under which an API server stores an object, like `/registry/deployments/shop/web`.
package struct ObjectKey: Hashable, Comparable, Sendable, CustomStringConvertible {
  /// What a key is made of.
  package struct Parts: Sendable {
    /// In the plural. The API group follows unless it is built in: `widgets.example.com`.
    package var resource: String
    /// Empty for an object of the whole cluster.
    package var namespace: String
    package var name: String
  }

  package static let prefix: String = "/registry/"
  package static let definitions: String = "customresourcedefinitions.apiextensions.k8s.io"

  private static let lengthLimit = 1000
  /// Leases change all day and explain nothing. The others are the API servers' own notes.
  private static let leftOut = ["leases/", "masterleases/", "peerserverleases/", "ranges/"]
    .map { Array((prefix + $0).utf8) }
  /// The resources whose directories have other names.
  private static let renamed = [
    "minions": "nodes", "controllers": "replicationcontrollers", "ingress": "ingresses",
    "services/specs": "services", "services/endpoints": "endpoints",
  ]

  package let text: String

  package init(_ text: String) { self.text = text }

  /// Returns nil for a key that the archive leaves out.
  package init?(archiving bytes: [UInt8]) {
    guard bytes.starts(with: Self.prefix.utf8), !Self.leftOut.contains(where: bytes.starts),
      bytes.count(where: { $0 == UInt8(ascii: "/") }) > 2,
      let text = String(validating: bytes, as: UTF8.self)
    else { return nil }
    let start = bytes.prefix(Self.lengthLimit)
    self.text = start.count == bytes.count ? text : String(decoding: start, as: UTF8.self) + "..."
  }

  /// Some kinds take names of any length. The archive has only the start of those, and no value.
  package var isTooLong: Bool { text.utf8.count > Self.lengthLimit }

  package init(_ resource: String, in namespace: String = "", named name: String) {
    let words = resource.split(separator: ".", maxSplits: 1)
    let directory =
      Self.renamed.first { $0.value == resource }?.key ?? words.reversed().joined(separator: "/")
    text = Self.prefix + [directory, namespace, name].filter { !$0.isEmpty }.joined(separator: "/")
  }

  package var parts: Parts {
    var words = text.utf8.split(separator: UInt8(ascii: "/")).dropFirst().map {
      String(Substring($0))
    }[...]
    var resource = words.popFirst() ?? ""
    if resource == "services" {
      resource += "/" + (words.popFirst() ?? "")
    } else if resource.utf8.contains(UInt8(ascii: ".")) {
      resource = (words.popFirst() ?? "") + "." + resource
    }
    let name = words.popLast() ?? ""
    return Parts(
      resource: Self.renamed[resource] ?? resource, namespace: words.first ?? "", name: name)
  }

  /// Returns whether that is its namespace. Most other keys are ruled out without their parts.
  package func isIn(_ namespace: String) -> Bool {
    let words = text.utf8.lazy.split(separator: UInt8(ascii: "/"))
    guard namespace.isEmpty || words.contains(where: { $0.elementsEqual(namespace.utf8) }) else {
      return false
    }
    return parts.namespace == namespace
  }

  package var bytes: [UInt8] { Array(text.utf8) }
  package var isSecret: Bool { text.hasPrefix("/registry/secrets/") }
  package var isEvent: Bool { text.hasPrefix("/registry/events/") }

  /// As kubectl takes it, without the namespace: `deployments/web`.
  package var description: String { escapedForDisplay("\(parts.resource)/\(parts.name)") }

  /// The description as a word of a command.
  package var word: String { shellQuotedForDisplay("\(parts.resource)/\(parts.name)") }

  /// The arguments that name it in a command.
  package var arguments: String {
    word
      + (parts.namespace.isEmpty ? "" : " -n \(shellQuotedForDisplay(parts.namespace))")
  }

  /// As an event has it. The log takes no control characters, so a tab is `%u0009`. Kubernetes
  /// allows no `%` in a name.
  package var recorded: String {
    text.unicodeScalars.map { scalar in
      hasControlCharacters(String(scalar)) ? "%u00" + hex([UInt8(scalar.value)]) : String(scalar)
    }.joined()
  }

  package init(recorded: String) {
    var rest = recorded.unicodeScalars[...]
    var scalars = String.UnicodeScalarView()
    while let first = rest.first {
      let code =
        rest.starts(with: "%u00".unicodeScalars)
        ? UInt8(String(rest.prefix(6).dropFirst(4)), radix: 16) : nil
      scalars.append(code.map { Unicode.Scalar($0) } ?? first)
      rest = rest.dropFirst(code == nil ? 1 : 6)
    }
    text = String(scalars)
  }

  /// Strings are equal if they look alike, but names only if their bytes are.
  package static func == (left: ObjectKey, right: ObjectKey) -> Bool {
    left.text == right.text && left.bytes == right.bytes
  }

  package static func < (left: ObjectKey, right: ObjectKey) -> Bool {
    left.text == right.text
      ? left.bytes.lexicographicallyPrecedes(right.bytes) : left.text < right.text
  }
}
