// The parameters of queries, with their names and spellings. A feature adds its own beside its
// routes.

package import Basics
package import Membership
import Platform

/// A parameter of a query, with the type of its value.
package struct Parameter<Value>: Sendable {
  package let name: String
  /// Returns the text of a value, before it is percent-encoded.
  let write: @Sendable (Value) -> String
  /// Returns nil for a text that is no value.
  let read: @Sendable (String) -> Value?
}

extension Parameter where Value == String {
  /// Declares a parameter.
  package init(_ name: String) { self.init(name: name, write: { $0 }, read: { $0 }) }

  package static let actor = Self("actor")
  package static let address = Self("address")
  /// Addresses with commas between them.
  package static let addresses = Self("addresses")
  package static let component = Self("component")
  package static let eventType = Self("type")
  package static let format = Self("format")
  package static let id = Self("id")
  package static let name = Self("name")
  /// A name, an id or an address.
  package static let node = Self("node")
  package static let pageKey = Self("key")
  package static let reason = Self("reason")
  package static let release = Self("release")
  /// A verb of `muster what-if`.
  package static let suppose = Self("suppose")
  package static let version = Self("version")
  package static let volume = Self("volume")
}

extension Parameter where Value == UInt64 {
  /// Declares a parameter.
  package init(_ name: String) { self.init(name: name, write: { "\($0)" }, read: { UInt64($0) }) }

  package static let after = Self("after")
  package static let columns = Self("columns")
  package static let from = Self("from")
  package static let incarnation = Self("incarnation")
  package static let index = Self("index")
  package static let limit = Self("limit")
  package static let offset = Self("offset")
  package static let since = Self("since")
  package static let to = Self("to")
  package static let until = Self("until")
  /// In seconds.
  package static let wait = Self("wait")
}

extension Parameter where Value == Bool {
  /// Releases have sent flags with different words, and each keeps its own.
  package init(_ name: String, yes: String = "1", no: String = "0") {
    self.init(name: name, write: { $0 ? yes : no }, read: { ["1", "true", "yes"].contains($0) })
  }

  package static let brief = Self("brief")
  package static let colour = Self("colour")
  package static let consistent = Self("consistent")
  package static let fetch = Self("fetch", yes: "true", no: "false")
  package static let follow = Self("follow")
  package static let force = Self("force")
  package static let on = Self("on", yes: "true", no: "false")
  /// Asks whether a request would be granted, and changes nothing.
  package static let onlyCheck = Self("check")
  package static let outage = Self("outage")
  /// Asks only the node itself, and not its leader.
  package static let own = Self("own")
  package static let probe = Self("probe", yes: "true", no: "false")
  package static let reverse = Self("reverse")
  package static let verify = Self("verify", yes: "true", no: "false")
  package static let withFiles = Self("files", yes: "true", no: "false")
}

extension Parameter where Value == NodeID {
  /// Declares a parameter.
  package init(_ name: String) { self.init(name: name, write: { "\($0)" }, read: { NodeID($0) }) }

  /// The worker that passes a question on.
  package static let here = Self("here")
  package static let nodeID = Self("node")
}

extension Parameter where Value == Digest {
  /// The key that a question is about.
  package static let ofKey = Self(name: "of", write: { "\($0)" }, read: { Digest($0) })
}

extension Parameter where Value == CommandID {
  package static let command = Self(name: "command", write: { "\($0)" }, read: { CommandID($0) })
}

extension Parameter where Value == Duration {
  /// In seconds, with a fraction if there is one. The server takes at most an hour.
  package static let timeout = Self(
    name: "timeout",
    write: { timeout in
      let milliseconds = timeout.nanoseconds / 1_000_000
      return milliseconds % 1000 == 0 ? "\(milliseconds / 1000)" : "\(Double(milliseconds) / 1000)"
    },
    read: { text in
      guard let seconds = Double(text), seconds > 0 else { return nil }
      return .milliseconds(Int64(min(seconds, 3600) * 1000))
    })
}
