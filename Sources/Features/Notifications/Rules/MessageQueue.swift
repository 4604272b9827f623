package import Basics
package import Membership

/// Decides which message one channel owes. Every server has one, and they agree through the log.
///
/// An alarm is due when the set of concerns that have lasted gains a member, or one gets worse. The
/// all-clear is due when the set is empty again. Incidents hold back no alarm. They add the news of
/// a trouble that was over before anybody could send.
package struct MessageQueue: Sendable {
  /// How long a concern must last or be gone, and the least time between two messages.
  package static let delay: Duration = .seconds(30)
  /// How long a server has for a message, before the next one sends it.
  private static let turn = delay / 2

  /// A concern that the owner knows of.
  private struct Told: Sendable {
    var concern: Concern
    /// The event that has the state which the owner knows.
    var revision: UInt64
    var lastSeen: Instant
  }

  /// No incident that has ended up to this index needs a message.
  private var through: UInt64
  private var told: [Trouble.Key: Told] = [:]
  /// Whether the owner waits for an all-clear.
  private var isAlarmed = false
  /// The ids of the incidents that have had a concern which the owner knows of.
  private var toldIncidents: Set<UInt64> = []
  /// What the last record names, and is no concern. An incident with such an id may still be open.
  private var inherited: Set<UInt64> = []
  private var lastMessage: Instant?
  /// Whether this server has delivered a message that the log does not have yet.
  package private(set) var owesRecord = false

  private var hasLooked = false
  private var concerns: [Concern] = []
  private var incidents: [IncidentNews] = []
  /// Since when this node has seen each concern, and the end of each incident. Unlike the times in
  /// the log, these need no wall clock.
  private var seen: [Trouble.Key: Instant] = [:]
  private var seenEnds: [UInt64: Instant] = [:]
  /// Since when a message is due.
  private var dueSince: Instant?

  package init(after index: UInt64) { through = index }

  /// The index after which `observe` needs the incidents that have ended.
  package var horizon: UInt64 { through }

  /// Whether this server has delivered the news that it lacks a quorum.
  package var hasToldOfQuorum: Bool { told[Concern.noQuorum] != nil }

  /// Returns what the log should keep of the deliveries.
  package func record(of channel: DeliveryRecord.Channel) -> DeliveryRecord {
    // A lost quorum is recorded only afterwards, and perhaps when this server has forgotten it.
    let open = Set(told.values.flatMap { [$0.concern.index, $0.revision] }).sorted()
    return DeliveryRecord(channel, through: through, open: open.isEmpty && isAlarmed ? [0] : open)
  }

  /// Takes the present concerns, and the incidents that are open or have ended after `horizon`.
  /// - Parameter record: a delivery of any server that the log has got since the last call.
  package mutating func observe(
    _ current: [Concern], _ rows: [IncidentNews], record: DeliveryRecord? = nil, at now: Instant
  ) {
    concerns = current
    // An end that is old at the first look was no news to the release that ran then. Later, only a
    // jump of the clock makes an end look old.
    let old = hasLooked ? [] : rows.filter { $0.age >= TroubleState.window }
    hasLooked = true
    through = max(through, record?.through ?? 0, old.compactMap(\.endIndex).max() ?? 0)
    incidents = rows.filter { $0.endIndex ?? .max > through }
    if let record { adopt(record, at: now) }
    seen = Self.firstSeen(concerns.filter { !$0.isExcused }.map(\.trouble.key), seen, at: now)
    if concerns.contains(where: { $0.impact == .quorum }) {
      // Ends count anew after an outage, since the log must first learn what still fails.
      seenEnds = [:]
      for key in told.keys { told[key]?.lastSeen = now }
    }
    seenEnds = Self.firstSeen(ended.map(\.id), seenEnds, at: now)
    for incident in incidents
    where incident.troubles.contains(where: { told[$1] != nil || record?.open.contains($0) == true }
    ) {
      toldIncidents.insert(incident.id)
    }
    for concern in concerns {
      let key = concern.trouble.key
      told[key]?.lastSeen = now
      told[key]?.concern.occurrences = concern.occurrences
    }
    // The more often it flaps, the longer it has to stay away.
    told = told.filter { _, entry in
      now - entry.lastSeen < Self.delay * (1 << min(max(entry.concern.occurrences, 1) - 1, 3))
    }
    if !isAlarmed, over.isEmpty, seenEnds.values.allSatisfy({ now - $0 >= Self.delay }) {
      forgetEnded()
    }
    dueSince = due(at: now) == nil ? nil : dueSince ?? now
  }

  /// Returns the message that this server has to send now.
  /// - Parameter rank: how many servers have their turns before it.
  package func next(at now: Instant, rank: Int = 0) -> OwnerMessage.News? {
    guard let dueSince, now - dueSince >= Self.turn * rank else { return nil }
    return due(at: now)
  }

  /// All that the owner knows of and that still holds; nil if the owner waits for no all-clear.
  package var reminder: OwnerMessage.News? {
    var news = news(.open, new: [])
    news.open.removeAll { told[$0.trouble.key] == nil }
    news.missed = []
    return isAlarmed ? news : nil
  }

  /// Notes that the receiver has accepted the message of `next`.
  package mutating func noteDelivery(of news: OwnerMessage.News, at now: Instant) {
    for concern in news.state == .ended ? [] : news.open { noteTold(concern, at: now) }
    if news.state != .noQuorum { forgetEnded() }
    isAlarmed = !told.isEmpty
    lastMessage = now
    dueSince = nil
    owesRecord = true
  }

  /// Notes that the log has got `record(of:)`.
  package mutating func noteRecording() { owesRecord = false }

  private mutating func adopt(_ record: DeliveryRecord, at now: Instant) {
    // The record may be older than this server's last alarm. In doubt, a second all-clear comes.
    let keepsAlarm = owesRecord && isAlarmed
    // A leader of release 0.7.0 records only the incidents that it has announced itself.
    if record.open.isEmpty, !keepsAlarm {
      told = told.filter { _, entry in concerns.contains { $0.index == entry.concern.index } }
    }
    isAlarmed = keepsAlarm || !record.open.isEmpty || !told.isEmpty
    inherited = Set(record.open).subtracting(concerns.map(\.index))
    for var concern in concerns where record.open.contains(concern.index) {
      // It has got worse since that message.
      if !record.open.contains(revision(of: concern)) { concern.trouble.fitness = nil }
      noteTold(concern, at: now)
    }
    if record.open.contains(0), !hasToldOfQuorum {
      let trouble = Trouble(Concern.noQuorum, cause: "", since: .epoch)
      noteTold(Concern(trouble, at: 0, impact: .quorum), at: now)
    }
    lastMessage = now
    dueSince = nil
  }

  private mutating func noteTold(_ concern: Concern, at now: Instant) {
    told[concern.trouble.key] = Told(
      concern: concern, revision: revision(of: concern), lastSeen: now)
  }

  /// Returns the newest event that has begun a concern, or made its server's fitness worse.
  private func revision(of concern: Concern) -> UInt64 {
    guard concern.trouble.fitness != nil else { return concern.index }
    let events = incidents.flatMap(\.troubles).filter { $0.value == concern.trouble.key }
    return events.map(\.key).reduce(concern.index, max)
  }

  private func due(at now: Instant) -> OwnerMessage.News? {
    let pause = lastMessage.map { now - $0 } ?? Self.delay
    guard pause >= Self.delay else { return nil }
    let new = concerns.filter { !$0.isExcused && isNews($0, after: pause) }
    let lasting = new.filter { seen[$0.trouble.key].map { now - $0 >= Self.delay } == true }
    // Without a quorum, all that the log says may be out of date.
    if let lack = concerns.first(where: { $0.impact == .quorum }) {
      return lasting.contains(lack) ? .init(.noQuorum, new: [lack], open: [lack]) : nil
    }
    if !lasting.isEmpty { return news(.open, new: new) }
    var news = news(.ended, new: [])
    let goesOn = incidents.contains { $0.endIndex == nil && inherited.contains($0.id) }
    if isAlarmed, told.isEmpty, news.open.isEmpty, !goesOn { return news }
    news.isAllClear = !isAlarmed && news.open.isEmpty
    let hasSettled = news.missed.contains { seenEnds[$0].map { now - $0 >= Self.delay } == true }
    return hasSettled && new.isEmpty ? news : nil
  }

  /// One that keeps flapping is news again after an hour.
  private func isNews(_ concern: Concern, after pause: Duration) -> Bool {
    guard let known = told[concern.trouble.key]?.concern else { return true }
    let flaps = concern.trouble.isSummary || concern.index != known.index
    return concern.impact > known.impact
      || concern.trouble.fitness ?? .fit > known.trouble.fitness ?? .fit
      || flaps && pause >= TroubleState.window
  }

  private func news(_ state: OwnerMessage.State, new: [Concern]) -> OwnerMessage.News {
    let open = concerns.filter { !$0.isExcused || told[$0.trouble.key] != nil }
    var news = OwnerMessage.News(state, new: new, open: open)
    news.incidents = incidents.filter { $0.endIndex == nil } + over
    news.missed = over.map(\.id).filter { !toldIncidents.contains($0) }
    return news
  }

  private var ended: [IncidentNews] { incidents.filter { $0.endIndex != nil } }

  /// The incidents whose end the next message mentions.
  private var over: [IncidentNews] {
    ended.filter { $0.isNotable || toldIncidents.contains($0.id) }
  }

  private mutating func forgetEnded() {
    through = max(through, ended.compactMap(\.endIndex).max() ?? 0)
    incidents.removeAll { $0.endIndex != nil }
    toldIncidents.formIntersection(incidents.map(\.id))
  }

  private static func firstSeen<Key>(_ keys: [Key], _ known: [Key: Instant], at now: Instant)
    -> [Key: Instant]
  {
    Dictionary(keys.map { ($0, known[$0] ?? now) }) { first, _ in first }
  }
}
