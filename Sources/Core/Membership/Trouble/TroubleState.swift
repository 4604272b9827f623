// The open troubles, and the limits on new ones. A key that flaps becomes a summary, which stays
// open. Many keys become one summary. So the number of such events in an hour is bounded.

package import Basics

/// A trouble that has not ended.
package struct OpenTrouble: Hashable, Sendable {
  package var trouble: Trouble
  /// The index of its first `trouble.began`.
  package var index: UInt64

  package init(_ trouble: Trouble, at index: UInt64) {
    self.trouble = trouble
    self.index = index
  }
}

/// What the log says about trouble.
package struct TroubleState: Hashable, Sendable {
  /// One `trouble.began`, or one note.
  package struct Occurrence: Hashable, Sendable {
    package var key: Trouble.Key
    package var time: Timestamp
    /// False for planned work, and for an update of an open trouble.
    package var isNewFailure: Bool

    package init(_ key: Trouble.Key, at time: Timestamp, isNewFailure: Bool) {
      self.key = key
      self.time = time
      self.isNewFailure = isNewFailure
    }
  }

  /// How often a key fails in an hour before it becomes a summary.
  package static let repeatLimit: Int = 10
  /// The same for all its occurrences.
  package static let occurrenceLimit: Int = 60
  /// How many keys of one condition are recorded in an hour, and how many of all conditions.
  /// Planned work has as many again.
  package static let subjectLimit: Int = 10
  package static let keyLimit: Int = 50
  /// That hour.
  package static let window: Duration = .seconds(3600)

  /// In the order of the log.
  package private(set) var open: [OpenTrouble]
  /// Those of the hour before the newest one, in the order of the log.
  package private(set) var recent: [Occurrence]

  package init(open: [OpenTrouble] = [], recent: [Occurrence] = []) {
    self.open = open
    self.recent = recent
  }

  package subscript(key: Trouble.Key) -> OpenTrouble? { open.first { $0.trouble.key == key } }

  /// Returns how often some keys have failed in the hour before the newest occurrence.
  package func failures(where matches: (Trouble.Key) -> Bool) -> Int {
    recent.count { $0.isNewFailure && matches($0.key) }
  }

  mutating func apply(_ event: TroubleEvent, at index: UInt64, time: Timestamp) {
    let key = event.trouble.key
    let position = open.firstIndex { $0.trouble.key == key }
    switch (event, position) {
    case (.ended, let position?):
      open.remove(at: position)
      return
    case (.ended, nil): break
    case (.began(let trouble), let position?): open[position].trouble = trouble
    case (.began(let trouble), nil): open.append(OpenTrouble(trouble, at: index))
    }
    let isNewFailure = position == nil && event.trouble.isFailure
    recent =
      occurrences(inHourBefore: time) + [Occurrence(key, at: time, isNewFailure: isNewFailure)]
  }

  /// Returns how often a trouble can still be recorded before it becomes a summary. That is
  /// negative once the summary is recorded.
  func allowance(for trouble: Trouble, at time: Timestamp) -> Int {
    let own = occurrences(inHourBefore: time).filter { $0.key == trouble.key }
    let allowance = Self.occurrenceLimit - own.count
    guard trouble.isFailure, self[trouble.key] == nil else { return allowance }
    return min(allowance, Self.repeatLimit - own.count(where: \.isNewFailure))
  }

  private func occurrences(inHourBefore time: Timestamp) -> [Occurrence] {
    recent.filter { $0.time > time - Self.window }
  }

  /// Returns what fails now, one trouble for each key, and with summaries in place of the keys that
  /// exceed the limits. Servers are always listed, since availability follows from them. So are
  /// workers that are away on purpose: each has an operator's event already.
  package func limited(_ failing: [Trouble], at time: Timestamp) -> [Trouble] {
    let recent = occurrences(inHourBefore: time)
    let troubles = open.map(\.trouble)
    let known = Set(troubles.map(\.key) + recent.map(\.key))
    let failed = Set(
      troubles.filter(\.isFailure).map(\.key) + recent.filter(\.isNewFailure).map(\.key))
    var failures = KeyQuota(used: failed)
    var plannedWork = KeyQuota(used: known.subtracting(failed))
    var groups: [Trouble.Key: [Trouble]] = [:]
    for trouble in failing.sorted(by: { $0.key < $1.key }) {
      var key = trouble.key
      let isAlwaysListed =
        [Trouble.server, Trouble.away].contains(key.condition)
        || key.condition == Trouble.worker && trouble.isPlanned
      if !isAlwaysListed, !known.contains(key) {
        key = trouble.isPlanned ? plannedWork.admit(key) : failures.admit(key)
      }
      groups[key, default: []].append(trouble)
    }
    return groups.sorted { $0.key < $1.key }.map { key, troubles in
      let first = troubles.first { !$0.isPlanned } ?? troubles[0]
      guard key != first.key else { return first }
      // With its node, a summary of planned work is planned, too.
      var summary = Trouble(
        key, node: first.isPlanned ? first.node : nil,
        cause: "\(troubles.count) more, the first of them: \(first.cause)", fix: first.fix,
        since: first.since)
      summary.isSummary = true
      return summary
    }
  }
}

/// The keys of an hour.
private struct KeyQuota {
  private var keys: Set<Trouble.Key>
  private var subjectCounts: [String: Int]

  init(used: Set<Trouble.Key>) {
    keys = used
    subjectCounts = Dictionary(used.map { ($0.condition, 1) }, uniquingKeysWith: +)
  }

  /// Returns the key if there is room for it, and else that of its summary.
  mutating func admit(_ wanted: Trouble.Key) -> Trouble.Key {
    guard !keys.contains(wanted) else { return wanted }
    var key = wanted
    if subjectCounts[key.condition, default: 0] >= TroubleState.subjectLimit {
      key.subject = Trouble.many
    }
    if keys.count >= TroubleState.keyLimit, !keys.contains(key) {
      key = Trouble.Key(Trouble.many, of: Trouble.many)
    }
    if keys.insert(key).inserted { subjectCounts[key.condition, default: 0] += 1 }
    return key
  }
}
