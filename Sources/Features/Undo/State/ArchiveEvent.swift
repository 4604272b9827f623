// The log has no change of an object. It has what all nodes must agree on about their archives.

import Basics

/// Deleted objects that are to come back. Each control-plane node's archive has their values.
package struct Undo: Hashable, Codable, Sendable {
  /// What the operator named, like `namespace/shop`.
  package var subject: String
  /// The moment whose values come back.
  package var incarnation: UInt64
  package var revision: UInt64
  /// The datastore's keys, in the order in which they are written.
  package var keys: [String] = []
  /// The volumes whose directories leave the trash, each with its node.
  package var volumes: [String: String] = [:]

  package init(of subject: String, incarnation: UInt64, revision: UInt64) {
    self.subject = subject
    self.incarnation = incarnation
    self.revision = revision
  }
}

/// An event about the archive of objects.
package enum ArchiveEvent: Hashable, Sendable {
  case undoBegun(Undo)
  /// `after` is the index of its beginning. `problem` is empty if all objects are back.
  case undoEnded(after: UInt64, problem: String)
  /// No archive keeps the values that a key had up to a revision.
  case forgotten(key: String, through: UInt64)

  var type: EventType {
    switch self {
    case .undoBegun: .undoBegun
    case .undoEnded: .undoEnded
    case .forgotten: .historyForgotten
    }
  }

  var redacted: ArchiveEvent {
    switch self {
    case .undoBegun(var undo):
      undo.subject = Envelope.redactedText
      undo.keys = undo.keys.map { _ in Envelope.redactedText }
      return .undoBegun(undo)
    case .undoEnded(let after, let problem):
      return .undoEnded(after: after, problem: problem.isEmpty ? "" : Envelope.redactedText)
    case .forgotten(_, let revision):
      return .forgotten(key: Envelope.redactedText, through: revision)
    }
  }
}

/// What the log says about the archive of objects.
package struct ArchiveState: Hashable, Sendable {
  /// The undo that is under way.
  package private(set) var undo: KubernetesSetup.Indexed<Undo>?
  /// The problem with which the last one ended.
  package private(set) var outcome: KubernetesSetup.Indexed<String>?
  /// For each key, the revision up to which its values are forgotten.
  package private(set) var forgotten: [String: KubernetesSetup.Indexed<UInt64>] = [:]

  package init() {}

  func contradiction(_ event: ArchiveEvent) -> String? {
    switch event {
    case .undoBegun: undo.map { "\($0.value.subject) is being brought back. Wait for that" }
    case .undoEnded(let after, _): undo?.index == after ? nil : "that undo has ended already"
    case .forgotten: nil
    }
  }

  package mutating func apply(_ event: ArchiveEvent, at index: UInt64) {
    switch event {
    case .undoBegun(let plan): undo = .init(plan, at: index)
    case .undoEnded(_, let problem):
      undo = nil
      outcome = .init(problem, at: index)
    case .forgotten(let key, let revision): forgotten[key] = .init(revision, at: index)
    }
  }
}

/// How much the archive of objects keeps, written like `7d,1GiB`.
package struct ArchiveLimit: Hashable, Sendable {
  private static let ages = Duration.seconds(3600)...Duration.seconds(365 * 86_400)

  package var age: Duration
  package var bytes: Int

  package init?(_ text: String) {
    let parts = text.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
    guard parts.count == 2, let age = TypedValue.duration(parts[0]),
      let size = SizeText.mebibytes(parts[1]), Self.ages.contains(age),
      (16...16 << 10).contains(size)
    else { return nil }
    self.age = age
    bytes = Int(size) << 20
  }
}

extension SettingType<ArchiveLimit?> {
  static let usualArchiveLimit = "7d,1GiB"

  static var archiveLimit: Self {
    let summary = "off, or an age of 1h to 1y and a size of 16MiB to 16GiB"
    var syntax = SettingSyntax(summary: summary, isSwitch: true) { key, value in
      value == "off" || ArchiveLimit(value) != nil
        ? nil : "\(key) is \(summary), like \(usualArchiveLimit), not \(quoted(value))"
    }
    syntax.normalized = { text in
      TypedValue.truth(text).map { $0 ? usualArchiveLimit : "off" } ?? text.replacing(" ", with: "")
    }
    return Self(syntax: syntax) { $0.flatMap(ArchiveLimit.init) }
  }
}
