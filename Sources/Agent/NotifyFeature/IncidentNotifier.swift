import AgentAPI
import Basics
import Logging
import Membership
import NodeFiles
import NodeKit
import Notifications
import Platform
import Projections

/// Tells the owner about incidents through one channel. The leader sends. Every server follows the
/// incidents, so that it can take over, and sends by itself once it has no quorum.
struct IncidentNotifier: Keeper {
  private static let interval = Duration.seconds(5)
  private static let reminderInterval = Duration.seconds(60)
  /// A restart of the receiver takes less.
  private static let gracePeriod = Duration.seconds(60)

  let spacing = Duration.seconds(1)
  private let agent: any NodeAccess
  private let log: any ControlPlaneAccess
  private let survey: QuorumSurvey
  private var channel: any MessageChannel
  private var feed: any IncidentFeed
  private var start: ChannelStart?
  private var queue: MessageQueue?
  /// The index of the newest `incident.notified` that the queue knows.
  private var adopted: UInt64 = 0
  /// Whether a message was delivered that the log does not have yet.
  private var owesRecord = false
  private var loss: QuorumLoss?
  /// The news of that loss, if this server has delivered it.
  private var sentLoss: OwnerMessage.News?
  private var nextReminder = Instant.zero
  private var backoff = DeliveryBackoff()

  init(
    _ channel: any MessageChannel, on agent: any NodeAccess, log: any ControlPlaneAccess,
    survey: QuorumSurvey
  ) {
    self.channel = channel
    self.agent = agent
    self.log = log
    self.survey = survey
    feed = log.makeIncidentFeed()
  }

  var condition: ConditionID { channel.condition }
  var duty: String { channel.duty }
  var signals: [VersionSignal] { [log.applied] }

  func alert(about reason: String, on node: String) -> Alert {
    Alert(
      condition, of: node, text: "on \(node), muster cannot \(duty): \(reason)", fix: channel.fix)
  }

  func stop() { survey.note(hasSent: false, through: channel.kind) }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let cluster = await log.cluster()
    let current = try await channel.start(in: cluster)
    if current != start { begin(at: current) }
    guard current != nil else {
      pass.again(after: MessageQueue.shortestIncident)
      return pass.skip()
    }
    pass.again(after: Self.interval)
    if await log.hasQuorum() {
      note(loss: nil)
      try await reportIncidents(in: cluster)
    } else {
      await reportLossOfQuorum(in: cluster)
    }
    if let reason = backoff.reason {
      pass.suspect(alert(about: reason, on: pass.node), gracePeriod: Self.gracePeriod)
    }
  }

  private var now: Instant { agent.clock.now }

  private mutating func begin(at start: ChannelStart?) {
    self.start = start
    feed = log.makeIncidentFeed()
    queue = start.map {
      MessageQueue(DeliveryRecord(channel.kind, through: $0.index), ownCondition: condition.name)
    }
    adopted = start.flatMap { $0.voidsEarlierRecords ? $0.index : nil } ?? 0
    owesRecord = false
    backoff = DeliveryBackoff()
    note(loss: nil)
  }

  // MARK: With a quorum

  private mutating func reportIncidents(in cluster: Cluster) async throws {
    if let recorded = cluster.setup.deliveries[channel.kind], recorded.index > adopted {
      queue?.adopt(recorded.value)
      adopted = recorded.index
    }
    guard let through = queue?.record.through else { return }
    let incidents = try feed.incidents(
      endedAfter: through, at: max(agent.clock.wall, cluster.lastTime))
    let moment = now
    queue?.observe(incidents, at: moment)
    guard await log.isLeading() else { return backoff = DeliveryBackoff() }

    // The record of an earlier leader may not be applied yet.
    if queue?.next(at: now) != nil, backoff.allowsAttempt(at: now) {
      let confirmed = try await log.confirmedCluster(to: "send a message")
      guard confirmed.setup.deliveries == cluster.setup.deliveries else { return }
    }
    while let news = queue?.next(at: now), await deliver(news) {
      queue?.noteDelivery(of: news)
      owesRecord = true
      try await record()
    }
    try await record()
    guard queue?.next(at: now) == nil else { return }
    await remind(of: queue?.announced.map { .began($0) } ?? [])
  }

  private mutating func record() async throws {
    guard owesRecord, let record = queue?.record else { return }
    try await agent.append(.notified(record), actor: agent.file.name)
    owesRecord = false
  }

  // MARK: Without a quorum

  private mutating func note(loss: QuorumLoss?) {
    self.loss = loss
    sentLoss = nil
    survey.note(hasSent: false, through: channel.kind)
  }

  private mutating func reportLossOfQuorum(in cluster: Cluster) async {
    if let sentLoss { return await remind(of: [sentLoss]) }
    guard let loss else { return note(loss: QuorumLoss(since: now, began: agent.clock.wall)) }
    guard loss.hasLasted(at: now), let own = agent.file.nodeID else { return }
    let peers = await survey.peers(in: cluster, about: channel.kind)
    guard let news = loss.news(on: own, in: cluster, peers: peers, at: now) else {
      return backoff = DeliveryBackoff()
    }
    guard await deliver(news) else { return }
    sentLoss = news
    survey.note(hasSent: true, through: channel.kind)
  }

  // MARK: Sending

  /// Repeats all that is still true, for a receiver that needs it.
  private mutating func remind(of open: [OwnerMessage.News]) async {
    guard channel.needsReminders, !open.isEmpty else { return backoff = DeliveryBackoff() }
    guard now >= nextReminder else { return }
    for news in open {
      guard await deliver(news, isReminder: true) else { return }
    }
    nextReminder = now + Self.reminderInterval
  }

  /// Returns whether the message was accepted. `backoff` has the reason if it was not.
  private mutating func deliver(_ news: OwnerMessage.News, isReminder: Bool = false) async -> Bool {
    guard backoff.allowsAttempt(at: now) else { return false }
    let message = OwnerMessage(news, cluster: agent.file.cluster, sender: agent.file.name)
    do { try await channel.deliver(message) } catch {
      backoff.note(error, at: now)
      return false
    }
    backoff = DeliveryBackoff()
    if !isReminder { agent.logger.info("\(condition.name): delivered \"\(message.title)\"") }
    return true
  }
}
