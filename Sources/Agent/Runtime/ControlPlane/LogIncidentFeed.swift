import Basics
import FeatureKit
import Projections
import Replay
import Rules

/// The rows of `muster incidents`, from the log of a running node.
struct LogIncidentFeed: IncidentFeed {
  let node: ControlPlane
  var reader: IncidentReader?

  mutating func incidents(endedAfter index: UInt64, at now: Timestamp) throws -> [IncidentNews] {
    let history = EventHistory(LogSource(node.log, applied: node.appliedIndex))
    var current = try reader ?? IncidentReader(history, after: index)
    try current.read(history)
    let firstUnsettled = current.incidents.filter { !$0.isFinal(at: now) }.compactMap(\.endIndex)
      .min()
    current.forget(endedThrough: min(index, (firstUnsettled ?? .max) - 1))
    reader = current
    return current.incidents.map { IncidentNews($0, at: now) }
  }
}
