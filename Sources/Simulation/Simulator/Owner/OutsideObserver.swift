// The law that the owner hears of trouble. This file imports nothing of muster.
//
// Whenever the observer has suffered for two minutes, `health` fails, a message has come, the pings
// have stopped if no write succeeds, and the past does not call that time well. When all is mended,
// an all-clear has come. Without a fault, no message comes.

/// Knows only what it has broken, which of its writes succeeded, and what its phone shows.
struct OutsideObserver {
  /// Something that the observer suffers from.
  struct Harm: Equatable {
    static let outage = Harm(name: "no writes")

    var name: String
    /// Nil if it concerns all servers.
    var server: String?
    /// Whether the observer has told muster that this server will be away.
    var isAnnounced = false
  }

  struct Message {
    enum Kind { case alarm, noQuorum, allClear, other }

    var kind: Kind
    var text: String
  }

  /// The time in which a harm lasted.
  struct Period {
    var harm: Harm
    var since: UInt64
    var until: UInt64
    /// Until when planned work excuses it.
    var excusedUntil: UInt64
    var wasAlarmJudged = false

    var isLong: Bool { until >= since + OutsideObserver.patience }
    var needsMessage: Bool { until >= excusedUntil + OutsideObserver.patience }
    var words: String { "\(harm.name)\(harm.server.map { " (\($0))" } ?? "")" }
  }

  static let patience = 120 * second
  /// The manual's limit for a planned absence.
  static let absenceLimit = 600 * second
  /// The time between two writes.
  static let writeInterval = 5 * second
  /// The longest time between two answers while writes succeed.
  private static let longestPause = 3 * writeInterval
  private static let pingInterval = 60 * second
  /// How far from the ends of a period the past is asked. A slow disk takes some writes to show.
  private static let margin = 30 * second

  private var current: [Period] = []
  private var ended: [Period] = []
  private var messages: [(time: UInt64, message: Message)] = []
  /// The alarms since the last all-clear.
  private var alarms: [Message] = []
  private var lastPing: UInt64 = 0
  private var lastWrite: UInt64
  /// Since when writes have succeeded without a pause.
  private var writesSince: UInt64
  /// A complaint about an outage. It is void if the next write succeeds: the outage was over.
  private var suspicion: (complaint: String, time: UInt64)?
  /// Whether anything but punctual planned work has happened.
  var expectsMessages = false

  init(at now: UInt64) {
    lastWrite = now
    writesSince = now
  }

  // MARK: What it learns

  mutating func noteWrite(at now: UInt64) {
    if !hasWrites(at: now) { writesSince = now }
    lastWrite = now
    suspicion = nil
  }

  mutating func notePing(at now: UInt64) { lastPing = now }

  mutating func note(_ message: Message, at now: UInt64) {
    messages.append((now, message))
    switch message.kind {
    case .alarm, .noQuorum: alarms.append(message)
    case .allClear: alarms = []
    case .other: break
    }
  }

  func hasWrites(at now: UInt64) -> Bool { now <= lastWrite + Self.longestPause }

  /// Takes all that the observer keeps broken now.
  /// - Parameter hasBadDisk: Whether a disk is broken, which is no excuse for an outage.
  mutating func suffer(_ faults: [Harm], hasBadDisk: Bool, at now: UInt64) {
    let harms = faults + (hasWrites(at: now) ? [] : [.outage])
    ended += current.filter { !harms.contains($0.harm) }
    current.removeAll { !harms.contains($0.harm) }
    for harm in harms where !current.contains(where: { $0.harm == harm }) {
      let since = harm == .outage ? lastWrite : now
      let excuse = harm.isAnnounced ? Self.absenceLimit : 0
      current.append(Period(harm: harm, since: since, until: now, excusedUntil: since + excuse))
    }
    let isPlanned =
      !faults.isEmpty && !hasBadDisk
      && current.allSatisfy { $0.harm == .outage || now < $0.excusedUntil }
    if !isPlanned, !harms.isEmpty { expectsMessages = true }
    for place in current.indices {
      current[place].until = now
      if isPlanned, current[place].harm == .outage { current[place].excusedUntil = now }
    }
  }

  // MARK: The law

  /// Returns how the present breaks the law; nil if it does not.
  /// - Parameters:
  ///   - senderSince: Since when some server has run, and had a route to the phone.
  ///   - healthy: Returns a server on which `health` passes.
  mutating func complaint(at now: UInt64, senderSince: UInt64?, healthy: () -> String?) -> String? {
    if !expectsMessages, let first = messages.first {
      return "nothing has failed, but a message says: \(first.message.text)"
    }
    let hasSender = senderSince.map { now >= $0 + Self.patience } ?? false
    let passing = current.contains(where: \.isLong) ? healthy() : nil
    for (place, period) in current.enumerated() where period.isLong {
      let needsAlarm = period.needsMessage && hasSender
      if needsAlarm { current[place].wasAlarmJudged = true }
      let complaint: String? =
        if let passing {
          "after two minutes of \(period.words), \(passing) is healthy"
        } else if needsAlarm, !hasAlarm(about: period.harm, at: now) {
          "no alarm tells of \(period.words)"
        } else if period.harm == .outage, now < lastPing + Self.pingInterval {
          "after two minutes without a write, the pings go on"
        } else {
          nil
        }
      guard let complaint else { continue }
      guard period.harm == .outage else { return complaint }
      suspicion = suspicion ?? (complaint, now)
    }
    return suspicion.flatMap { now >= $0.time + Self.longestPause ? $0.complaint : nil }
  }

  /// While the cluster works, an alarm must name the server. Otherwise any alarm will do.
  private func hasAlarm(about harm: Harm, at now: UInt64) -> Bool {
    guard let server = harm.server, hasWrites(at: now), now >= writesSince + Self.patience else {
      return !alarms.isEmpty
    }
    return alarms.last?.kind == .noQuorum || alarms.contains { $0.text.contains(server) }
  }

  /// Returns what the observer still waits for, now that all is mended; nil if nothing.
  func awaited(at now: UInt64) -> String? {
    if !current.isEmpty { return "no write succeeds" }
    if now > lastPing + 2 * Self.pingInterval { return "no ping comes" }
    let last = messages.last
    if let untold = ended.first(where: { $0.needsMessage && $0.since > last?.time ?? 0 }) {
      return "no message has told of \(untold.words)"
    }
    guard let last else { return nil }
    if last.message.kind != .allClear { return "no all-clear has come" }
    return now < last.time + Self.pingInterval ? "messages still come" : nil
  }

  /// The moments that the past must not call well, in order.
  var badMoments: [(time: UInt64, period: Period)] {
    ended.filter(\.isLong).flatMap { period in
      stride(from: period.since + Self.margin, to: period.until - Self.margin, by: 10 * Int(second))
        .map { (time: $0, period: period) }
    }
    .sorted { $0.time < $1.time }
  }

  /// How often each part of the law was tested, once all is mended.
  var counts: [String: Int] {
    let long = ended.filter(\.isLong)
    let due = ended.filter(\.needsMessage)
    let kinds = Dictionary(grouping: long) { "two minutes of \($0.harm.name)" }.mapValues(\.count)
    return kinds.merging(
      [
        "two minutes of anything": long.count,
        "alarms due": due.count(where: \.wasAlarmJudged),
        "alarms due after planned work": due.count { $0.wasAlarmJudged && $0.harm.isAnnounced },
        "messages due afterwards": due.count { !$0.wasAlarmJudged },
        "all-clears due": messages.isEmpty ? 0 : 1,
        "worlds that must send nothing": expectsMessages ? 0 : 1,
        "messages": messages.count,
      ], uniquingKeysWith: +)
  }
}
