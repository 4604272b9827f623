import Basics
import EventLog
import Lifecycle
import Membership
import NIOPosix
import NodeKit
import Platform
import Projections
import Raft
import Replay
import Replication

extension ActingAgent: RecoveryAccess {
  var hasEnded: Bool { agent.outcome != nil }

  func tail() async throws -> Cluster {
    guard case .departed = mode else {
      return try await tail(of: agent.controlPlane("read the log").log)
    }
    let log = try GuardedLogReader.open(directory.log, allowsNewProcess: false)
    defer { log.close() }
    return try await tail(of: log)
  }

  private func tail(of log: EventLog) async throws -> Cluster {
    let history = EventHistory(LogSource(log, applied: .max))
    return try await NIOThreadPool.singleton.runIfActive { try history.state(at: history.head) }
  }

  func hasEvent(_ event: NodeInventory.HeldEvent) throws -> Bool {
    let log = try agent.controlPlane("recover the cluster").log
    return try log.chainHash(at: event.index).map { hex($0.bytes) } == event.hash
  }

  func lastRevision() async -> UInt64? {
    guard case .controlPlane(let node) = mode else {
      return StoredObjects.examinedRevision(in: directory)
    }
    return await node.datastore.storedEnd()?.revision
  }

  func spaceProblem() -> String? {
    let bytes = directory.size(of: directory.log)
    guard let free = DiskSpace(at: directory.path)?.free, free < bytes else { return nil }
    return "a recovery needs up to \(bytes >> 20 + 1) MiB in \(directory.path), and only "
      + "\(free >> 20) MiB are free"
  }

  func inventory() async throws -> NodeInventory {
    if case .worker(let worker) = mode {
      var inventory = NodeInventory(incarnation: worker.endpoints.incarnation)
      inventory.knownIndex = worker.endpoints.index
      inventory.hasLeader = await worker.reachesLeader()
      return inventory
    }
    let node = try agent.controlPlane("tell what it has")
    // The highest incarnation that this node is in, or has agreed to.
    var inventory = NodeInventory(
      incarnation: max(node.memberDirectory.incarnation, file.promisedIncarnation ?? 0))
    inventory.hasLeader = await node.driver.confirm(timeout: .seconds(2))
    (inventory.isStalled, inventory.knownIndex) = await node.driver.withReplica { replica in
      (replica.stalledElection.map { !$0.hasDuplicateAgent } ?? false, replica.highestKnownIndex)
    }
    let log = node.log
    inventory.log = .init(term: log.lastTerm, index: log.lastIndex)
    let isDiskHanging = await node.driver.withReplica { $0.isDiskHanging }
    inventory.datastore = isDiskHanging ? .broken : await node.datastore.part()
    // The rest is dear, and counts only in a recovery.
    guard inventory.mayServeRecovery else { return inventory }
    if inventory.datastore?.isBroken != true, await node.cluster().datastore != nil,
      await !DiskTrial.passes(in: [directory.log, directory.datastore])
    {
      inventory.datastore = .broken
    }
    inventory.events = try await NIOThreadPool.singleton.runIfActive { try Self.newestEvents(log) }
    if let objects = await node.datastore.storedEnd() {
      inventory.objects = objects.log
      inventory.revision = objects.revision
    }
    return inventory
  }

  private static func newestEvents(_ log: EventLog) throws -> [NodeInventory.HeldEvent] {
    let history = EventHistory(LogSource(log, applied: .max))
    let before = history.head - min(history.head, NodeInventory.eventLimit)
    var state = before == 0 ? Cluster() : try history.state(at: before)
    var events: [NodeInventory.HeldEvent] = []
    try history.source.forEach(from: before + 1, through: history.head) { entry, hash in
      let recorded = try EventHistory.event(entry)
      let earlier = state
      try EventHistory.apply(recorded, to: &state)
      let effect = recorded.effect(from: earlier, to: state)
      events.append(
        .init(
          index: entry.index, hash: hex(hash.bytes),
          text: "\(recorded.envelope.event.type.name), \(effect)"))
      return true
    }
    return events
  }
}
