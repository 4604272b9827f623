// How the events about the archive of objects look.

import Basics
import Membership

extension ArchiveEvent {
  var phrase: String {
    switch self {
    case .undoBegun(let undo) where undo.keys.isEmpty:
      "\(undo.subject) goes back to revision \(undo.revision)"
    case .undoBegun(let undo):
      "\(undo.subject) comes back as of revision \(undo.revision): "
        + counted(undo.keys.count, "object")
    case .undoEnded(_, let problem): problem.isEmpty ? "the objects are back" : problem
    case .forgotten(let key, _): "the archives forget the values of \(key)"
    }
  }

  var fields: [(String, JSONValue)] {
    switch self {
    case .undoBegun(let undo):
      [
        ("subject", .string(undo.subject)), ("revision", .number(undo.revision)),
        ("keys", .strings(undo.keys)),
        ("volumes", .object(Setting.list(undo.volumes).map { ($0.key, .string($0.value)) })),
      ]
    case .undoEnded(let after, let problem):
      [("after", .number(after)), ("problem", .string(problem))]
    case .forgotten(let key, let revision): [("key", .string(key)), ("through", .number(revision))]
    }
  }
}
