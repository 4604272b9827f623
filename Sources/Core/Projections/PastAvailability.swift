// The one answer to "was the cluster available then?". `status --at`, `why --at`, `bisect` and the
// timeline all print it, and the simulator compares it with what the leaders observed.

package import Basics
package import Membership

/// What held at a moment of the past. It never looks better than it was.
package struct PastAvailability: Sendable {
  /// The best that the nodes can have been.
  package let observation: Observation
  /// What follows from that. It is what held, unless there is a doubt.
  package let verdict: Verdict
  /// Why it may have been worse, as a clause; nil if the log vouches for that moment.
  package let doubt: String?
  /// The time without a leader, or without records, that contains the moment.
  package let gap: LaterEvidence.Gap?
  /// What was wrong: the open troubles, and those of servers that were recorded only later.
  package let troubles: [OpenTrouble]

  /// - Parameters:
  ///   - state: the state after the last event up to the moment.
  ///   - later: the events from that one on.
  package init(_ state: Cluster, at moment: Timestamp, _ later: LaterEvidence) {
    var troubles = state.troubles.open
    for found in later.troubles(after: state, upTo: moment) {
      let isKnown = troubles.contains {
        $0.trouble.key == found.trouble.key && !$0.trouble.isSummary
      }
      if !isKnown { troubles.append(found) }
    }
    // A summary does not say when its node was unfit.
    let certain = troubles.map(\.trouble).filter { !$0.isSummary }
    var observation = Observation(recorded: state, troubles: certain)
    let gap = later.gap(after: state, at: moment)
    if gap?.isOutage == true {
      observation.fitness = [:]
      observation.hasLeader = false
    }
    let verdict = Verdict(state, observation)
    let flapping = troubles.map(\.trouble).first { trouble in
      trouble.isSummary && trouble.fitness != nil
        && trouble.node.map(verdict.counted.healthy.contains) == true
    }
    doubt =
      if let gap {
        gap.isOutage ? nil : gap.words
      } else if !state.recordsTrouble {
        "a server ran a release before \(Trouble.firstRelease), so trouble was not recorded"
      } else {
        flapping.map { "\($0.key.subject) failed so often that the log has only a summary" }
      }
    self.observation = observation
    self.verdict = verdict
    self.gap = gap
    self.troubles = troubles
  }

  /// Whether the cluster was highly available: `yes`, `no` or `unknown`.
  package var answer: String { verdict.isHighlyAvailable ? doubt == nil ? "yes" : "unknown" : "no" }

  /// How many more nodes could have failed; nil if that is unknown.
  package var canLose: Int? { doubt == nil || verdict.canLose == 0 ? verdict.canLose : nil }

  /// Whether events could be committed; nil if that is unknown.
  package var quorumHeld: Bool? { doubt == nil || !verdict.quorumHeld ? verdict.quorumHeld : nil }
}

extension LaterEvidence.Gap {
  /// What is known about it, as a clause.
  package var words: String {
    guard index != nil else {
      return (isOutage ? "there was no leader from " : "nothing is known from ")
        + "\(from.rfc3339) on"
    }
    let span = "from \(from.rfc3339) until \(to.rfc3339)"
    return isOutage ? "there was no leader \(span)" : "there may have been no leader \(span)"
  }
}

extension HighAvailability {
  /// Describes a moment of the past. What is unknown counts as lost.
  package init(_ state: Cluster, past: PastAvailability) {
    let health = ObservedHealth(observer: state.leader ?? NodeID(0), observation: past.observation)
    self.init(state, observedHealth: health)
    observed = nil
    doubt = past.doubt
    if let gap = past.gap, gap.isOutage {
      sentence = "can lose: nothing, \(gap.words)"
    } else if let doubt {
      sentence = past.canLose == nil ? "can lose: unknown, \(doubt)" : "\(sentence) · \(doubt)"
    }
  }
}

extension NodeProblem {
  /// Describes a trouble of the past, under its subject.
  init(_ open: OpenTrouble) {
    let words = "\(open.trouble.cause), since \(open.trouble.since.rfc3339)"
    let isRecorded = open.index > 0
    self.init(
      node: open.trouble.key.subject, recorded: isRecorded ? "\(words) (index \(open.index))" : nil,
      observed: isRecorded ? nil : "not recorded yet: \(words)")
  }
}

extension NodeTable {
  /// Takes back that a server was ready, or led, if it was out of contact or nobody knows.
  mutating func mark(_ past: PastAvailability) {
    for i in rows.indices where rows[i].role == .controlPlane && rows[i].status == .ready {
      let isUnknown = past.gap != nil
      guard isUnknown || past.observation[rows[i].id] == .silent else { continue }
      rows[i].status = isUnknown ? .unknown : .notReady
      if rows[i].state == .ready { rows[i].state = isUnknown ? .unknown : .notReady }
      if past.gap?.isOutage != false { rows[i].isLeader = false }
    }
  }
}
