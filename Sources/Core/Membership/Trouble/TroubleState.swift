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

    package init(_ key: Trouble.Key, at time: Timestamp) {
      self.key = key
      self.time = time
    }
  }

  /// How often a key is recorded in an hour before it becomes a summary.
  package static let repeatLimit: Int = 10
  /// How many keys of one condition are recorded in an hour, and how many of all conditions.
  package static let subjectLimit: Int = 10
  package static let keyLimit: Int = 50
  private static let window = Duration.seconds(3600)

  /// In the order of the log.
  package private(set) var open: [OpenTrouble]
  /// Those of the hour before the newest one, in the order of the log.
  package private(set) var recent: [Occurrence]

  package init(open: [OpenTrouble] = [], recent: [Occurrence] = []) {
    self.open = open
    self.recent = recent
  }

  package subscript(key: Trouble.Key) -> OpenTrouble? { open.first { $0.trouble.key == key } }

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
    recent = occurrences(inHourBefore: time) + [Occurrence(key, at: time)]
  }

  func occurrences(inHourBefore time: Timestamp) -> [Occurrence] {
    recent.filter { $0.time > time - Self.window }
  }

  /// Returns what fails now, one trouble for each key, and with summaries in place of the keys that
  /// exceed the limits. Servers are always listed, since availability follows from them.
  package func limited(_ failing: [Trouble], at time: Timestamp) -> [Trouble] {
    var keys = Set(open.map(\.trouble.key) + occurrences(inHourBefore: time).map(\.key))
    var subjectCounts = Dictionary(keys.map { ($0.condition, 1) }, uniquingKeysWith: +)
    var groups: [Trouble.Key: [Trouble]] = [:]
    for trouble in failing.sorted(by: { $0.key < $1.key }) {
      var key = trouble.key
      if key.condition != Trouble.server, !keys.contains(key) {
        if subjectCounts[key.condition, default: 0] >= Self.subjectLimit {
          key.subject = Trouble.many
        }
        if keys.count >= Self.keyLimit, !keys.contains(key) {
          key = Trouble.Key(Trouble.many, of: Trouble.many)
        }
      }
      if keys.insert(key).inserted { subjectCounts[key.condition, default: 0] += 1 }
      groups[key, default: []].append(trouble)
    }
    return groups.sorted { $0.key < $1.key }.map { key, troubles in
      let first = troubles[0]
      guard key != first.key else { return first }
      var summary = Trouble(
        key, cause: "\(troubles.count) more, the first of them: \(first.cause)", fix: first.fix,
        since: first.since)
      summary.isSummary = true
      return summary
    }
  }
}
