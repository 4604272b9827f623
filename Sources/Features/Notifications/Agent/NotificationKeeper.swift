import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Tells the owner about trouble through one channel. Every server knows which message is due. The
/// leader has the first turn to send it, and the others follow until one has recorded a delivery.
struct NotificationKeeper: Keeper {
  /// The time between two reminders, and for which a receiver may fail: its restart takes less.
  private static let minute = Duration.seconds(60)

  let spacing = Duration.seconds(1)
  private let agent: any NodeAccess
  private let log: any ControlPlaneAccess
  private let survey: ServerSurvey
  private var channel: any MessageChannel
  private var feed: any IncidentFeed
  private var start: ChannelStart?
  private var queue = MessageQueue(after: 0)
  /// The index of the newest `incident.notified` that the queue knows.
  private var adopted: UInt64 = 0
  private var lastRecord: DeliveryRecord?
  /// A message that some receivers still lack. It is recorded, so only this server repeats it.
  private var unfinished: OwnerMessage.News?
  private var quorum = QuorumWatch()
  private var nextReminder = Instant.zero
  private var backoff = DeliveryBackoff()

  init(
    _ channel: any MessageChannel, on agent: any NodeAccess, log: any ControlPlaneAccess,
    survey: ServerSurvey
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

  func stop() { survey.note(hasSent: false, fails: false, through: channel.kind) }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let cluster = await log.cluster()
    let current = try await channel.start(in: cluster)
    if current != start { begin(at: current) }
    guard current != nil, let own = agent.file.nodeID else {
      pass.again(after: MessageQueue.delay)
      return pass.skip()
    }
    pass.again(after: ServerConcerns.interval)
    let view = await look(at: cluster, from: own)
    // This channel's own failure can be told only when it is over.
    let concerns = view.concerns.filter { $0.trouble.key.condition != condition.name }
    // An alarm does not wait for a history that cannot be read.
    let incidents = Result {
      try feed.incidents(endedAfter: queue.horizon, at: max(agent.clock.wall, cluster.lastTime))
    }
    let recorded = cluster.setup.deliveries[channel.kind].flatMap { $0.index > adopted ? $0 : nil }
    adopted = recorded?.index ?? adopted
    // Another server has sent a newer message.
    if let recorded, recorded.value != lastRecord { unfinished = nil }
    queue.observe(concerns, (try? incidents.get()) ?? [], record: recorded?.value, at: now)

    if let news = queue.next(at: now, rank: view.rank) {
      await send(news, in: cluster)
    } else if let unfinished {
      if backoff.allowsAttempt(at: now) { _ = await deliver(unfinished, in: cluster) }
    } else {
      await remind(in: cluster, isOnDuty: view.rank == 0 || quorum.lack != nil)
    }
    survey.note(
      hasSent: queue.hasToldOfQuorum, fails: backoff.reason != nil && unfinished == nil,
      through: channel.kind)
    if queue.owesRecord, quorum.lack == nil {
      let record = queue.record(of: channel.kind)
      lastRecord = record
      try await agent.append(.notified(record), actor: agent.file.name)
      queue.noteRecording()
    }
    _ = try incidents.get()
    if let reason = backoff.reason {
      pass.suspect(alert(about: reason, on: pass.node), gracePeriod: Self.minute)
    }
  }

  private var now: Instant { agent.clock.now }

  private mutating func begin(at start: ChannelStart?) {
    self.start = start
    feed = log.makeIncidentFeed()
    queue = MessageQueue(after: start?.index ?? 0)
    adopted = start.flatMap { $0.voidsEarlierRecords ? $0.index : nil } ?? 0
    unfinished = nil
    backoff = DeliveryBackoff()
  }

  private mutating func look(at cluster: Cluster, from own: NodeID) async -> ServerConcerns {
    let wall = agent.clock.wall
    quorum.note(isHeld: await log.hasQuorum(), in: cluster, at: wall)
    guard let lack = quorum.lack else {
      return ServerConcerns(on: own, in: cluster, isLeading: await log.isLeading(), at: wall)
    }
    let peers = await survey.peers(in: cluster, about: channel.kind)
    return ServerConcerns(
      on: own, in: cluster, lack: lack, peers: peers, stopped: agent.stoppedNodes,
      unfitness: await log.unfitness(), at: wall)
  }

  private mutating func send(_ due: OwnerMessage.News, in cluster: Cluster) async {
    guard backoff.allowsAttempt(at: now) else { return }
    // The record of another server may not be applied yet. In doubt, the message comes twice.
    if quorum.lack == nil, await log.confirm(within: ServerConcerns.interval) {
      let record = await log.cluster().setup.deliveries[channel.kind]
      guard record == cluster.setup.deliveries[channel.kind] else { return }
    } else if due.needsCurrentLog {
      return
    }
    var news = due
    news.starved = await survey.starvedNodes(behind: news.new, in: cluster)
    guard await deliver(news, in: cluster) else { return }
    queue.noteDelivery(of: news, at: now)
    nextReminder = now + Self.minute
  }

  /// Repeats all that is still true, for a receiver that needs it.
  private mutating func remind(in cluster: Cluster, isOnDuty: Bool) async {
    guard channel.needsReminders, isOnDuty, let news = queue.reminder,
      quorum.lack == nil || queue.hasToldOfQuorum
    else { return backoff = DeliveryBackoff() }
    guard now >= nextReminder, backoff.allowsAttempt(at: now) else { return }
    if await deliver(news, in: cluster) { nextReminder = now + Self.minute }
  }

  /// Returns whether any receiver has accepted it. `backoff` has the reason unless all have.
  private mutating func deliver(_ news: OwnerMessage.News, in cluster: Cluster) async -> Bool {
    let message = OwnerMessage(news, from: agent, name: cluster.setup[\.clusterName])
    do { try await channel.deliver(message) } catch {
      if backoff.reason == nil { agent.logger.warning("cannot \(duty): \(error)") }
      backoff.note(error, at: now)
      if error is PartialDelivery { unfinished = news }
      return error is PartialDelivery
    }
    unfinished = nil
    backoff = DeliveryBackoff()
    let isReminder = news.state == .open && news.new.isEmpty
    if !isReminder { agent.logger.info("\(condition.name): delivered \"\(message.title)\"") }
    return true
  }
}

extension OwnerMessage {
  init(_ news: News, from agent: any NodeAccess, name: String?) {
    self.init(
      news, cluster: agent.file.cluster, name: name, sender: agent.file.name, at: agent.clock.wall)
  }
}
