// Encodes the events about the archive of objects.

import Membership
import SwiftProtobuf

extension WireEnvelope.OneOf_Event {
  init(_ event: ArchiveEvent) {
    switch event {
    case .undoBegun(let undo):
      self = .undoBegun(
        .with {
          $0.subject = undo.subject
          $0.incarnation = undo.incarnation
          $0.revision = undo.revision
          $0.keys = undo.keys
          $0.volumes = Setting.list(undo.volumes).map(WireSetting.init)
        })
    case .undoEnded(let after, let problem):
      self = .undoEnded(
        .with {
          $0.after = after
          $0.problem = problem
        })
    case .forgotten(let key, let revision):
      self = .historyForgotten(
        .with {
          $0.key = key
          $0.through = revision
        })
    }
  }
}

extension ArchiveEvent {
  init(_ wire: WireUndoBegun) {
    var undo = Undo(of: wire.subject, incarnation: wire.incarnation, revision: wire.revision)
    undo.keys = wire.keys
    for volume in wire.volumes { undo.volumes[volume.key] = volume.value }
    self = .undoBegun(undo)
  }

  init(_ wire: WireUndoEnded) { self = .undoEnded(after: wire.after, problem: wire.problem) }
  init(_ wire: WireHistoryForgotten) { self = .forgotten(key: wire.key, through: wire.through) }

  /// An undo names every object, so it has more room than other events.
  func checkLimits() throws(MalformedData) {
    let texts: [String] =
      switch self {
      case .undoBegun(let undo): [undo.subject] + undo.keys + undo.volumes.flatMap { [$0, $1] }
      case .undoEnded(_, let problem): [problem]
      case .forgotten(let key, _): [key]
      }
    try checkText(texts.joined(separator: " "), upTo: 256 << 10, "Command.set_up")
  }
}

extension ArchiveState {
  /// Events that lead to this state, each with its index.
  var events: [(index: UInt64, event: ArchiveEvent)] {
    var events: [(index: UInt64, event: ArchiveEvent)] = []
    for (key, revision) in forgotten.sorted(by: { $0.key < $1.key }) {
      events.append((revision.index, .forgotten(key: key, through: revision.value)))
    }
    if let outcome { events.append((outcome.index, .undoEnded(after: 0, problem: outcome.value))) }
    if let undo { events.append((undo.index, .undoBegun(undo.value))) }
    return events
  }
}
