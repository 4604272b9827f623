import Basics
package import Membership
package import Projections

/// Something that a controller wants done. It succeeds, fails and is retried alone.
package struct PlannedChange: Sendable {
  /// One request of a change. Each can be repeated without harm.
  package enum Step: Sendable {
    case write(ObjectWrite)
    case errand(any Errand)
    /// Appends an event to the log.
    case record(SetupEvent)

    package static func write(_ verb: ObjectWrite.Verb, _ object: any APIObject) -> Step {
      .write(ObjectWrite(verb, object))
    }
  }

  /// Completes the sentence "Kubernetes refuses to ...", like `label the Node n1`.
  package let action: String
  /// They are taken in order, as long as each takes effect.
  package let steps: [Step]

  /// Recognizes the change in later passes. Two former members may have had one name, so the action
  /// alone is not enough.
  var id: String {
    guard case .write(let write) = steps.last else { return action }
    return "\(action) \(write.object.fullName)"
  }

  /// The namespace of the object that the change writes last; empty if there is none.
  var namespace: String {
    if case .write(let write) = steps.last { write.object.metadata.namespace } else { "" }
  }

  /// The errand, if the change consists of nothing else.
  var errand: (any Errand)? {
    guard steps.count == 1, case .errand(let errand) = steps[0] else { return nil }
    return errand
  }

  var isReadOnly: Bool { errand?.isReadOnly == true }
}

/// How one attempt at a change ended.
package enum ChangeOutcome: Sendable {
  case written(WriteOutcome)
  /// With the `Answer` of the errand.
  case answered(any Sendable)
  case failed(ChangeFailure)

  /// Whether the next step of the change may follow.
  package var hasTakenEffect: Bool {
    switch self {
    case .written(.done), .answered: true
    case .written, .failed: false
    }
  }
}

/// Why an attempt at a change failed.
package enum ChangeFailure: Equatable, Sendable, CustomStringConvertible {
  /// The API server answered with these words.
  case refused(String, mayPass: Bool)
  case unanswered
  /// A node or the log failed, or the change had no effect.
  case other(String)

  package var description: String {
    switch self {
    case .refused(let words, _): "the API server says: \(words)"
    case .unanswered: "no API server answers"
    case .other(let reason): reason
    }
  }

  /// Whether a later attempt may succeed without anybody's help.
  package var mayPass: Bool {
    switch self {
    case .refused(_, let mayPass): mayPass
    case .unanswered: true
    case .other: false
    }
  }

  /// Returns the alert for a failure that lasts.
  package func alert(about action: String) -> Alert {
    let text =
      switch self {
      case .refused(let words, _): "Kubernetes refuses to \(action): \(words)"
      case .unanswered: "Kubernetes does not answer the request to \(action)"
      case .other(let reason): "muster cannot \(action): \(reason)"
      }
    let fix =
      switch self {
      case .refused(let words, _) where !words.contains("denied") && !words.contains("webhook"):
        "remove that cause"
      case .refused, .unanswered: "mend the policy or webhook that is in the way"
      case .other: "remove that cause"
      }
    return Alert(
      "controllers", text: escapedForDisplay(text),
      fix: fix + "; muster tries again by itself")
  }
}
