// How trouble and the causes of elections look as events.

import Basics
import Membership

extension Trouble {
  /// What is wrong, and since when.
  var sentence: String { "\(cause), since \(since.rfc3339)" + marks }

  fileprivate var marks: String {
    (isPlanned ? " (planned)" : "") + (isSummary ? " (a summary)" : "")
  }
}

extension TroubleEvent {
  var phrase: String {
    switch self {
    case .began(let trouble): return trouble.sentence
    case .ended(let trouble, let end):
      let start = trouble.key.condition == Trouble.crashed ? "after" : "from"
      return "over: \(trouble.cause), \(start) \(trouble.since.rfc3339) until \(end.rfc3339)"
        + trouble.marks
    }
  }

  var fields: [(String, JSONValue)] {
    var fields: [(String, JSONValue)] = [
      ("condition", .string(trouble.key.condition)), ("subject", .string(trouble.key.subject)),
      ("node", .string(trouble.node?.description)), ("cause", .string(trouble.cause)),
      ("fix", .string(trouble.fix)), ("since", .string(trouble.since.rfc3339Milliseconds)),
      ("fitness", .string(trouble.fitness?.rawValue)), ("planned", .bool(trouble.isPlanned)),
      ("summary", .bool(trouble.isSummary)),
    ]
    if case .ended(_, let end) = self { fields.append(("until", .string(end.rfc3339Milliseconds))) }
    return fields
  }
}

extension LeaderElected {
  /// Elections of older releases have only the node.
  var fields: [(String, JSONValue)] {
    let winner = [("node", JSONValue.string(node.description))]
    guard let cause else { return winner }
    return winner + [
      ("cause", .string(cause.rawValue)),
      ("lastContact", .string(lastContact?.rfc3339Milliseconds)),
    ]
  }

  /// Returns why there was an election, as a sentence; nil if that is obvious or not recorded.
  /// - Parameter before: the state before the election.
  func reason(in before: Cluster) -> String? {
    guard let cause, let previous = before.leader else { return nil }
    let name = before.name(of: previous)
    return switch cause {
    case .first, .recovery: nil
    case .handover: "\(name) handed over"
    case .leaderLost:
      previous == node ? "it had lost its majority" : "the contact to \(name) was lost"
    case .start: "it found no leader when it started"
    }
  }
}
