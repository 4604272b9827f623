// What must be said about each type of event, besides what the compiler asks for. The messages name
// the file to complete.

import Basics
import Foundation
import Membership
import Testing

@Suite struct EventTests {
  @Test("The types that this version reads have a schema, and a released schema stays as it is")
  func schemas() {
    for type in Set(Samples.events.map(\.event.type)) {
      #expect(type.format != nil, "Membership/Event.swift: \(type.name) needs a schema")
    }
    #expect(
      EventType.allCases.count { $0.format == 1 } == 22,
      "Membership/Event.swift: release 0.1.0 halts at new types, so they need a later schema")
    #expect(
      EventType.allCases.count { $0.format == 2 } == 4,
      "Membership/Event.swift: release 0.2.0 halts at new types, so they need a later schema")
    #expect(
      EventType.allCases.count { $0.format == 3 } == 11,
      "Membership/Event.swift: release 0.3.0 halts at new types, so they need a later schema")
    #expect(
      EventType.allCases.count { $0.format == 4 } == 7,
      "Membership/Event.swift: release 0.4.0 halts at new types, so they need a later schema")
    #expect(
      EventType.allCases.count { $0.format == 5 } == 1,
      "Membership/Event.swift: release 0.5.0 halts at new types, so they need a later schema")
    #expect(
      EventType.allCases.count { $0.format == 6 } == 3,
      "Membership/Event.swift: release 0.7.0 halts at new types, so they need a later schema")
    #expect(
      Samples.events.map(\.event.format).max() == EventType.newestFormat,
      "Membership/Event.swift: each schema needs the release that brings it")
  }

  @Test("An event says how it changes datastore roles exactly if its type may change them")
  func roles() {
    for (name, event) in Samples.events {
      #expect(
        (event.roleChange != nil) == event.type.changes.contains(.datastoreRoles),
        "Membership/Event.swift: roleChange and the type's changes disagree: \(name)")
    }
  }

  @Test("A redacted event has no address and no free text")
  func redaction() {
    let other = Samples.address("192.0.2.1:1")
    for (name, event) in Samples.events {
      let redacted = Samples.envelope(event).redacted { _ in Endpoints(cluster: other) }
      for (property, value) in Self.content(of: redacted, "") {
        // That is the name of a volume's node.
        if name == "undo.begun", property == "value" { continue }
        let isRemoved =
          (value as? Address).map { $0 == other }
          ?? ["", Envelope.redactedText].contains(value as? String)
        #expect(
          isRemoved || Self.names.contains(property),
          "Membership/Event.swift: redacted() leaves \(property) in \(name)")
      }
    }
  }

  /// The properties whose texts may be mailed: they name things.
  private static let names: Set<String> = [
    "actor", "name", "failureDomain", "domainField", "version", "versionField", "subject", "key",
    "volume", "claim", "from", "snapshot", "reclaimPolicy", "node", "formerNodes", "gone",
    "retried", "original", "namespaces", "condition", "architectures",
  ]

  /// Returns all addresses and texts in a value, each with the name of its property.
  private static func content(of value: Any, _ property: String) -> [(String, Any)] {
    if value is Address || value is String { return [(property, value)] }
    if value is Digest || value is NodeVersion { return [] }
    return Mirror(reflecting: value).children.flatMap { child in
      content(of: child.value, child.label == "some" ? property : child.label ?? property)
    }
  }

  @Test("The manual lists every type")
  func manual() throws {
    let page = "Sources/Manual/Reference/Events.md"
    let text = try String(contentsOf: Golden.root.appending(path: page), encoding: .utf8)
    for type in EventType.allCases where type.format != nil {
      let isListed = text.contains("`\(type.name)`")
      #expect(isListed, "\(page): \(type.name) is missing")
    }
  }
}
