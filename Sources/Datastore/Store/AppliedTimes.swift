package import Basics

/// When a node applied its last revisions. The log's entries have no time.
package struct AppliedTimes: Sendable {
  /// The revisions after those of the mark before it, up to `revision`.
  private struct Mark {
    var revision: Revision
    let time: Instant
  }

  private static let precision = Duration.milliseconds(1)
  private static let memory = Duration.seconds(300)
  private static let markLimit = 1 << 16

  /// The first one only says where the knowledge begins.
  private var marks: [Mark] = []

  package init() {}

  /// Begins with a revision that is known to be the newest. Until then, a node applies what
  /// happened while it was away.
  package mutating func begin(at revision: Revision) {
    if marks.isEmpty { marks = [Mark(revision: revision, time: .zero)] }
  }

  /// Notes the store's revision at a monotonic time.
  package mutating func note(_ revision: Revision, at now: Instant) {
    guard let last = marks.last, revision > last.revision else { return }
    if marks.count > 1, now < last.time + Self.precision {
      marks[marks.count - 1].revision = revision
      return
    }
    marks.append(Mark(revision: revision, time: now))
    let middle = marks.count / 2
    if marks.count > Self.markLimit || marks[middle].time + Self.memory < now {
      marks.removeFirst(middle)
    }
  }

  /// Returns when a revision was applied; nil if that is not known.
  package func time(of revision: Revision) -> Instant? {
    let place = count { $0.revision < revision }
    return (1..<max(1, marks.count)).contains(place) ? marks[place].time : nil
  }

  /// Returns the newest revision at a time; nil before `begin`.
  package func revision(at time: Instant) -> Revision? {
    marks.isEmpty ? nil : marks[max(0, count { $0.time <= time } - 1)].revision
  }

  /// Returns how many marks come before the first one that does not fit.
  private func count(while fits: (Mark) -> Bool) -> Int {
    var range = marks.indices
    while !range.isEmpty {
      let middle = range.lowerBound + range.count / 2
      range = fits(marks[middle]) ? middle + 1..<range.upperBound : range.lowerBound..<middle
    }
    return range.lowerBound
  }
}
