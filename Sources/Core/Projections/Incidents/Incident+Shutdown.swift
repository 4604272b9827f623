// Tells an orderly shutdown of all machines from a failure. The first machines that are switched
// off look dead to the others, so only the notes after the next start can tell.

import Basics
import Membership

extension [Incident] {
  /// Judges an outage by the notes so far, and with it the machines that fell silent just before.
  /// - Parameter end: the time of the election that ended it.
  mutating func markShutdown(endedAt end: Timestamp) {
    let outage = lastIndex { $0.signs.contains { $0.isNote && $0.end?.time == end } }
    guard let outage else { return }
    let start = self[outage].began - Trouble.shutdownTime
    let parts = indices.filter { place in
      place == outage
        || self[place].causes.allSatisfy {
          $0.isSilence && $0.since >= start && $0.recorded < end && $0.end?.time ?? end >= end
        }
    }
    let isShutdown =
      parts.contains { self[$0].hasNote(Trouble.stopped) } && !self[outage].hasCrash
      && self[outage].witnesses.allSatisfy { $0.condition == Trouble.stoppedLast }
    for place in parts { self[place].shutdownEnd = isShutdown && !self[place].hasCrash ? end : nil }
  }
}

extension Incident {
  fileprivate func hasNote(_ condition: String) -> Bool {
    signs.contains { $0.condition == condition || $0.ownNote == condition }
  }

  fileprivate var hasCrash: Bool {
    hasNote(Trouble.crashed) || signs.contains(where: \.hasUnknownBeginning)
  }
}
