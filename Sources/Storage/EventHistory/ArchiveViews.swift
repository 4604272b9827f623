// How the events about the archive of objects look.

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

  var fields: [(String, Document)] {
    switch self {
    case .undoBegun(let undo):
      [
        ("subject", .text(undo.subject)), ("revision", .number(undo.revision)),
        ("keys", .texts(undo.keys)),
        ("volumes", .object(Setting.list(undo.volumes).map { ($0.key, .text($0.value)) })),
      ]
    case .undoEnded(let after, let problem):
      [("after", .number(after)), ("problem", .text(problem))]
    case .forgotten(let key, let revision): [("key", .text(key)), ("through", .number(revision))]
    }
  }
}
