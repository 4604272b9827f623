// What only later events reveal about a moment: trouble is recorded after a delay, and without a
// leader nothing is recorded at all.

package import Basics
package import Membership

/// The events that reach back in time, collected in the order of the log.
package struct LaterEvidence: Sendable {
  /// A time for which no leader vouches.
  package struct Gap: Hashable, Sendable {
    package var from: Timestamp
    package var to: Timestamp
    /// The election, recovery, import or note that ends it; nil if the history has no such event
    /// yet.
    package var index: UInt64?
    /// Whether a node has noted that it had no leader from then on. If not, the cluster may have
    /// been well for most of that time.
    package var isOutage: Bool
    /// The time of the last event before its end.
    fileprivate var lastEvent: Timestamp
    /// The earliest time that the election leaves in doubt, before any note narrows it.
    fileprivate var unnarrowedFrom: Timestamp
    /// Whether a note follows its end.
    fileprivate var hasNote = false
    /// Whether it is the leader's note about the whole cluster, which no other note narrows.
    fileprivate var isNote = false

    package init(from: Timestamp, to: Timestamp, index: UInt64? = nil, isOutage: Bool = false) {
      self.from = from
      self.to = to
      self.index = index
      self.isOutage = isOutage
      lastEvent = from
      unnarrowedFrom = from
    }

    /// The moments before an outage in which a leader may have seen trouble, and was gone before it
    /// could record that; nil if the next leader vouches for them.
    fileprivate var prelude: Gap? {
      guard isOutage, from - unnarrowedFrom >= shortestGap else { return nil }
      return Gap(from: max(unnarrowedFrom, from - blindTime), to: from, index: index)
    }
  }

  /// The types of event that `add` uses.
  package static let types: Set<EventType> = [
    .leaderElected, .clusterRecovered, .clusterImported, .nodeSuspected, .troubleBegan,
    .troubleEnded,
  ]
  /// How long before a leader's last event a trouble may have begun that it did not record.
  package static let blindTime: Duration = Trouble.delay + .seconds(2)
  /// An ordinary election takes less.
  private static let shortestGap = Duration.seconds(5)
  /// How many of the next findings can reach back to a moment. It bounds the cost of a question.
  private static let reach = 32

  /// In the order of the log.
  package private(set) var gaps: [Gap] = []
  private var beginnings: [OpenTrouble] = []
  private var suspicions: [(node: NodeID, index: UInt64, time: Timestamp)] = []
  /// What a running agent observes, and no event records yet.
  private var observed: [Trouble] = []

  package init() {}

  // MARK: Collecting

  /// Takes the next event.
  /// - Parameter previous: the time of the event before it, of whatever type.
  package mutating func add(_ recorded: RecordedEvent, after previous: Timestamp) {
    let time = recorded.envelope.time
    func addGap(from start: Timestamp) {
      guard time - start >= Self.shortestGap else { return }
      var gap = Gap(from: start, to: time, index: recorded.index)
      gap.lastEvent = previous
      gaps.append(gap)
    }
    switch recorded.envelope.event {
    case .leaderElected(let elected):
      switch elected.cause {
      case .handover, .leaderLost, .start:
        addGap(from: max(elected.lastContact ?? .epoch, previous - Self.blindTime))
      case .first, .recovery, nil: addGap(from: previous)
      }
    case .clusterRecovered: addGap(from: previous - Self.blindTime)
    case .clusterImported: addGap(from: previous)
    case .nodeSuspected(let suspected): suspicions.append((suspected.node, recorded.index, time))
    case .trouble(.began(let trouble)) where trouble.limitsAvailability:
      beginnings.append(OpenTrouble(trouble, at: recorded.index))
    case .trouble(.ended(let note, let end)) where note.isNote && note.node == nil:
      // An outage whose end a wrong clock has stamped may have ended at any time.
      for position in gaps.indices.suffix(Self.reach) where gaps[position].to > note.since {
        if note.key.condition == Trouble.clockSetBack { gaps[position].isOutage = false }
      }
      let isOutage = note.key.condition == Trouble.noLeader
      var gap = Gap(from: note.since, to: end, index: recorded.index, isOutage: isOutage)
      gap.isNote = true
      gaps.append(gap)
    case .trouble(.ended(let note, let end)) where note.isNote: add(note, until: end)
    default: break
    }
  }

  /// Narrows the gaps to what a node has noted. Its note says nothing about a gap before which the
  /// cluster went on without it.
  private mutating func add(_ note: Trouble, until end: Timestamp) {
    for position in gaps.indices.suffix(Self.reach) {
      let gap = gaps[position]
      guard !gap.isNote, note.since < gap.to, gap.to <= end else { continue }
      gaps[position].hasNote = true
      guard note.key.condition != Trouble.crashed, note.since >= gap.lastEvent - Self.blindTime
      else { continue }
      gaps[position].from = max(gap.from, gap.lastEvent, note.since)
      gaps[position].isOutage = true
    }
  }

  /// Adds a gap after the last event.
  package mutating func add(_ gap: Gap) { gaps.append(gap) }

  /// Adds a server's trouble that a running agent observes.
  package mutating func add(observed trouble: Trouble) { observed.append(trouble) }

  // MARK: Asking

  private func gaps(from index: UInt64) -> ArraySlice<Gap> {
    gaps.suffix(fromFirst: { $0.index ?? .max >= index }).prefix(Self.reach)
  }

  private func gapsWithPreludes(from index: UInt64) -> [Gap] {
    let gaps = gaps(from: index)
    return gaps + gaps.compactMap(\.prelude)
  }

  /// Returns the gap that an event ends.
  package func gap(endedBy index: UInt64) -> Gap? { gaps(from: index).first { $0.index == index } }

  /// Returns the gap that contains a moment. The election that ends a noted gap belongs to it, so
  /// that a search by index finds the outage.
  func gap(after state: Cluster, at moment: Timestamp) -> Gap? {
    gapsWithPreludes(from: state.lastIndex).first { gap in
      gap.index == state.lastIndex
        ? gap.hasNote && moment == gap.to : gap.from < moment && moment <= gap.to
    }
  }

  /// Returns the troubles of servers that have begun by some time, and are recorded after a state.
  /// One that only a running agent observes has the index 0.
  func troubles(after state: Cluster, upTo moment: Timestamp) -> [OpenTrouble] {
    let begun = beginnings.suffix(fromFirst: { $0.index > state.lastIndex }).prefix(Self.reach)
    let suspected = suspicions.suffix(fromFirst: { $0.index > state.lastIndex }).prefix(Self.reach)
      .map { node, index, time in
        let since = time - state.policy.suspectDelay
        return OpenTrouble(Trouble(of: node, in: state, .silent, since: since), at: index)
      }
    let all = Array(begun) + suspected + observed.map { OpenTrouble($0, at: 0) }
    return all.filter { $0.trouble.since <= moment }
  }

  /// Returns the times between a state and the next event at which the past may change, in order.
  package func changes(after state: Cluster, before end: Timestamp) -> [Timestamp] {
    let times =
      gapsWithPreludes(from: state.lastIndex + 1).map { $0.from + .milliseconds(1) }
      + troubles(after: state, upTo: end).map(\.trouble.since)
    return Set(times).filter { state.lastTime < $0 && $0 < end }.sorted()
  }
}

extension Array {
  /// Returns the elements from the first one that meets a condition, as all later ones must.
  fileprivate func suffix(fromFirst isMatch: (Element) -> Bool) -> ArraySlice<Element> {
    var range = indices
    while !range.isEmpty {
      let middle = range.lowerBound + range.count / 2
      range = isMatch(self[middle]) ? range.lowerBound..<middle : middle + 1..<range.upperBound
    }
    return self[range.lowerBound...]
  }
}
