// A running control-plane node: its log, replica, links and applied state.
//
// It starts and stops as a whole. A node that joins another cluster stops one instance and starts
// the next, while the agent keeps serving.

import Basics
package import EventLog
package import FeatureKit
import Logging
import Membership
import NIOCore
import NodeKit
package import Platform
import Raft
import Replication
package import Transport

package final class ControlPlane: Sendable {
  package let context: NodeContext
  package let log: EventLog
  package let appliedState: AppliedState
  package let driver: ReplicaDriver
  package let links: SplitLinks
  package let datastore: DatastoreMember
  /// Nil until this node serves Kubernetes.
  package let kubernetes = Shared<NodeObservation?>(nil)

  private init(
    context: NodeContext, log: EventLog, appliedState: AppliedState, driver: ReplicaDriver,
    links: SplitLinks, datastore: DatastoreMember
  ) {
    self.datastore = datastore
    self.context = context
    self.log = log
    self.appliedState = appliedState
    self.driver = driver
    self.links = links
  }

  /// Opens the log, restores the state, listens for peers and starts the replica.
  /// - Throws: `Failure` for damaged or foreign data, or a port in use.
  package static func start(_ context: NodeContext, notify: @escaping NoticeHandler) async throws
    -> ControlPlane
  {
    let log = try openLog(context)
    let checkpoint = try newestCheckpoint(log)
    var cluster = try await restore(log, from: checkpoint, context.logger)
    let lostThrough = log.findings.compactMap(\.lostUpTo).max()
    if let lostThrough, cluster.nodes.filter(\.isControlPlane).count == 1 {
      log.close()
      throw missingEntriesFailure(context, lostThrough, cluster.lastIndex)
    }
    let appliedState = try AppliedState(context: context, log: log)
    appliedState.publish([], cluster, isInitial: true)
    let inbox = ReplicaInbox(loop: context.coreLoop)
    let datastore = try await DatastoreMember(context)
    let links = try makeLinks(
      context, appliedState: appliedState, inbox: inbox, datastore: datastore, notify: notify)
    // The node listens before it starts the replica: a node that cannot listen must not campaign.
    do {
      try await links.listen(
        on: HostPort(
          context.settings.listen.description, Int(context.settings.datastoreAddress.port)))
    } catch {
      log.close()
      throw Failure.cannot("listen for peers", error)
    }
    let replica = Replica(
      options: options(context, appliedState.ownGreeting, lostUpTo: lostThrough), cluster: cluster,
      hardState: log.hardState, log: log, peerRecords: try peerRecords(log),
      at: ClockReading(monotonic: MonotonicClock.now(), wall: .now))
    cluster = Cluster()
    appliedState.onPeersChanged { peers in
      links.setPeers(peers)
      // A peer that departed or became a worker loses its link. It dials again and gets the reason.
      links.revalidate { [appliedState] key in
        Digest(bytes: key).map { appliedState.directory.admits($0) } ?? false
      }
    }
    let driver = try await context.coreLoop.submit {
      ReplicaDriver(
        replica: replica, inbox: inbox, loop: context.coreLoop, httpLoop: context.group.next(),
        log: log, checkpoint: checkpoint, links: links,
        observer: .init(
          applied: { events, cluster in
            appliedState.publish(events, cluster)
            datastore.follow(cluster)
          },
          leadershipChanged: { replica in
            appliedState.updateLeader(from: replica, context.logger)
            datastore.follow(replica)
          },
          trusted: { datastore.trust($0) }, stopped: { notify(.stopped($0)) }),
        logger: context.logger)
    }.get()
    let node = ControlPlane(
      context: context, log: log, appliedState: appliedState, driver: driver, links: links,
      datastore: datastore)
    datastore.follow(replica.cluster)
    datastore.attach(links, appliedState, driver)
    LogScrubber.begin(log, stopped: { notify(.stopped($0)) })
    if replica.isOnlyVoter { driver.post(.campaign) }
    driver.post(.tick)
    return node
  }

  /// Gives the only vote to a fit standby, if this node has that vote and there is such a standby.
  /// The cluster then goes on while this node is away.
  /// - Returns: False if the change has begun, but did not end in time.
  package func giveUpOnlyVote() async -> Bool {
    driver.post(.prepareToStop)
    let deadline = Deadline(after: .seconds(20))
    while await driver.withReplica({ $0.isNeededToMoveOnlyVote }) {
      // The standby may have been shut down at the same moment.
      if deadline.hasPassed || appliedState.links.peers(respondingOnly: false).isEmpty {
        return false
      }
      await appliedState.applied.wait(above: appliedState.appliedIndex, timeout: .milliseconds(100))
    }
    return true
  }

  /// Hands leadership over if this node leads and another node can take it, and waits until it has.
  package func handOver() async {
    datastore.handOver()
    guard await driver.withReplica({ $0.successor() != nil }) else { return }
    driver.post(.handOver)
    _ = await appliedState.waitForLeadership(timeout: .seconds(2)) { leader in
      leader != nil && leader != self.context.file.nodeID
    }
  }

  /// Closes the links and the log.
  /// - Parameter handsOver: Whether to hand leadership over first.
  package func stop(handsOver: Bool = true) async {
    let contact = await driver.withReplica(\.contactAtStop)
    if handsOver { await handOver() }
    await datastore.stop()
    await driver.stop()
    await links.shutdown()
    appliedState.close()
    log.close()
    do {
      try await ContactFile.store(contact, in: context.directory)
    } catch {
      context.logger.warning("the history will not know when this node stopped: \(error)")
    }
    // The controllers refer to this node.
    kubernetes.replace(by: nil)
  }

  private static func openLog(_ context: NodeContext) throws -> EventLog {
    guard let clusterID = context.file.clusterID, let nodeID = context.file.nodeID else {
      throw Failure("cannot start: \(context.directory.nodeFile) names no node", .damaged)
    }
    guard context.directory.hasContent(context.directory.log) else {
      throw Failure(
        "cannot start: there is no log in \(context.directory.log). If it has a disk of its own, "
          + "mount that. Otherwise see: muster recover\(context.directory.option)")
    }
    try LogExamination.check(context.directory)
    let log: EventLog
    do throws(LogError) {
      log = try EventLog.open(
        directory: context.directory.log, mode: .readWrite,
        expecting: LogIdentity(cluster: clusterID.rawValue, node: nodeID.rawValue))
    } catch {
      throw Failure(error)
    }
    for finding in log.findings { context.logger.warning("\(finding)") }
    return log
  }

  private static func missingEntriesFailure(
    _ context: NodeContext, _ acknowledged: UInt64, _ last: UInt64
  ) -> Failure {
    Failure(
      "cannot start: the log in \(context.directory.log) ends at index \(last), but this node had "
        + "acknowledged \(acknowledged), and it knows no other server that has the "
        + "rest. If an old copy was restored, restore a newer one; else see what can be kept with: "
        + "muster repair --data-dir \(context.directory.path)", .damaged)
  }

  /// Returns the stored records of this node's peers.
  private static func peerRecords(_ log: EventLog) throws -> [PeerRecord] {
    do {
      guard let bytes = try log.value(named: ReplicaDriver.peerRecordsFact) else { return [] }
      return try PeerRecord.decode(bytes)
    } catch let fault as LogError {
      throw Failure(fault)
    } catch {
      throw damaged(log, "what it remembers of its peers is unreadable: \(error)")
    }
  }

  /// Applies all entries that are known to be committed, starting from the checkpoint. Reading and
  /// decoding entries takes about as long as applying them, so the next entries are read meanwhile.
  static func restore(
    _ log: EventLog, from checkpoint: Checkpoint?, _ logger: Logger
  ) async throws -> Cluster {
    let last = log.hardState.commit
    var cluster = Cluster()
    if let checkpoint {
      do throws(MalformedData) {
        cluster = try StoredState.read(checkpoint.bytes, commands: true)
      } catch {
        logger.warning(
          "the checkpoint at index \(checkpoint.index) is not used, the whole log is read: \(error)"
        )
      }
    }
    var events = try read(log, from: max(log.firstIndex, cluster.lastIndex + 1), through: last)
    while let newest = events.last {
      async let more = read(log, from: newest.index + 1, through: last)
      for event in events {
        guard let problem = cluster.evolve(event) else { continue }
        guard checkpoint != nil else { throw inconsistencyFailure(log, problem) }
        logger.warning(
          "the checkpoint does not fit the next event, the whole log is read: \(problem)")
        return try await restore(log, from: nil, logger)
      }
      events = try await more
    }
    return cluster
  }

  private static func newestCheckpoint(_ log: EventLog) throws -> Checkpoint? {
    do throws(LogError) {
      return try log.newestCheckpoint().flatMap { $0.index <= log.hardState.commit ? $0 : nil }
    } catch {
      throw Failure(error)
    }
  }

  /// Returns the next 4096 events at most, none after `last`.
  private static func read(
    _ log: EventLog, from first: UInt64, through last: UInt64
  ) throws -> [RecordedEvent] {
    var events: [RecordedEvent] = []
    do {
      try log.forEach(from: first, through: min(last, first + 4095)) { entry in
        do throws(MalformedData) {
          events.append(try RecordedEvent(decoding: entry))
        } catch .unknownEvent {
          throw Failure(
            "a newer version of muster wrote event \(entry.index) in \(log.directory), and this "
              + "one cannot read it. Install the newer version again", .damaged)
        } catch {
          throw damaged(log, "entry \(entry.index) is unreadable: \(error)")
        }
        return true
      }
    } catch let fault as LogError {
      throw Failure(fault)
    }
    return events
  }

  private static func damaged(_ log: EventLog, _ problem: String) -> Failure {
    Failure(
      "the log in \(log.directory) is damaged: \(problem). "
        + LogError.adviceOnDamage, .damaged)
  }

  /// The failure for an event that the rules do not allow although every hash is right.
  private static func inconsistencyFailure(_ log: EventLog, _ problem: InconsistentEvent) -> Failure
  {
    Failure(
      "muster \(Version.program) cannot apply the log in \(log.directory): \(problem). "
        + "The log is whole, so another version probably wrote it. Compare muster version and "
        + "muster verify --cluster on another node, and start the version that wrote the log",
      .damaged)
  }

  private static func options(
    _ context: NodeContext, _ greeting: PeerGreeting, lostUpTo lostThrough: UInt64?
  ) -> Replica.Options {
    let nodeID = context.file.nodeID ?? NodeID(1)
    let raft = Machine.Options(id: nodeID.rawValue, seed: Random.number())
    var options = Replica.Options(node: nodeID, name: context.file.name, raft: raft)
    options.greeting = greeting
    options.acknowledgedBeforeLoss = lostThrough
    do {
      options.lastContact = try ContactFile.load(context.directory)
    } catch {
      context.logger.warning("the history will not know when this node stopped: \(error)")
    }
    return options
  }

  private static func makeLinks(
    _ context: NodeContext, appliedState: AppliedState, inbox: ReplicaInbox,
    datastore: DatastoreMember, notify: @escaping NoticeHandler
  ) throws -> SplitLinks {
    let logger = context.logger
    @Sendable func name(_ peer: UInt64) -> String { appliedState.directory.name(of: NodeID(peer)) }
    @Sendable func describe(_ reason: LinkCloseReason) -> String {
      if case .wrongPeer(let id) = reason { return "\(name(id)) answers there" }
      return reason.description
    }
    return try SplitLinks(
      identity: context.identity, loop: context.coreLoop, sideLoop: context.datastoreLoop,
      random: SystemRandomNumberGenerator(), greeting: { appliedState.encodedHello },
      admit: {
        appliedState.fence(key: $0, greeting: $1) ?? appliedState.admit(key: $0, greeting: $1)
      },
      onEvent: { event in
        switch event {
        case .frames(let peer, let frames):
          appliedState.links.noteFrames(of: NodeID(peer))
          var inputs: [ReplicaInput] = []
          for frame in frames {
            do throws(MalformedData) {
              inputs.append(.frame(from: NodeID(peer), try Frame(decoding: frame.payload)))
            } catch {
              // Logged once, then only counted: a peer that sends one sends many.
              if inbox.countMalformed() == 1 {
                logger.warning("a frame of \(name(peer)) is malformed and was dropped: \(error)")
              }
            }
          }
          inbox.post(inputs)
        case .closed(let peer, let direction, let reason):
          if direction == .outbound {
            appliedState.links.note(to: NodeID(peer), isOpen: false)
            appliedState.noteClosing()
          }
          logger.debug("the \(direction) link of \(name(peer)) closed: \(describe(reason))")
          inbox.post([.linkClosed(NodeID(peer))])
        case .opened(let peer, let direction):
          if direction == .outbound { appliedState.links.note(to: NodeID(peer), isOpen: true) }
          logger.debug("an \(direction) link with \(name(peer)) opened")
          if direction == .inbound { appliedState.redial(after: NodeID(peer)) }
          if let greeting = appliedState.greeting(of: peer) {
            inbox.post([.greeted(NodeID(peer), greeting)])
          }
        case .refused(let peer, let reply): NodeNotice(refusalBy: NodeID(peer), reply).map(notify)
        case .unreachable(let peer, let reason, let attempt):
          if attempt == 1 { logger.info("no link to \(name(peer)): \(describe(reason))") }
        case .notAdmitted(let from, let reason):
          logger.debug("turned away a connection from \(from): \(describe(reason))")
          appliedState.noteRejectedConnection()
        case .dropped: break  // It comes as a `SideEvent`.
        }
      },
      onSideEvent: { event in
        if case .frames(let peer, _) = event { appliedState.links.noteFrames(of: NodeID(peer)) }
        datastore.handle(event)
      })
  }
}
