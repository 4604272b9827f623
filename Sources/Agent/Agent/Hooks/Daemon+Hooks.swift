// Connects the agent with the hooks of its node. Changes of this node's membership are stored for
// its hooks before they happen, so that no crash can lose one.

import AgentAPI
import EventLog
import History
import Hooks
import Logging
import Membership
import NodeFiles
import NodeOptions
import Platform
import Projections
import Replication
import Synchronization
import WorkerProxy

extension Daemon {
  /// This node's identity, as its hooks receive it.
  var hookContext: HookContext { HookContext(file, directory) }

  /// Starts the hooks for the node's current mode.
  func startHooks() {
    switch mode {
    case .controlPlane(let node): hooks.start(.controlPlane(node), hookContext)
    case .worker(let worker): hooks.start(.worker(worker), hookContext)
    case .departed: hooks.start(.ledgerOnly, hookContext)
    case .starting: break
    }
  }

  // MARK: Joining

  /// Returns the files that this node gives to joining nodes of a role.
  /// - Parameter action: the rest of the message "cannot ...".
  /// - Throws: `APIError` for the joining machine, with the file, the reason and the remedy.
  func bundle(for role: NodeRole, action: String) throws -> JoinBundle {
    do {
      return try JoinBundle(for: role, directory)
    } catch let error as APIError {
      throw APIError(
        "cannot \(action): on \(settings.name), \(error.error). Nothing was changed and no token "
          + "was spent. Correct this on \(settings.name) (see muster doctor --check HOOK-03 there) "
          + "and repeat the command", code: error.code, error.exitCode)
    }
  }

  /// Stores the files of a join answer before hooks that need them run. This node is already a
  /// member, so unusable files cause only a warning.
  func storeBundle(from answer: JoinAnswer, report: ProgressHandler) throws {
    var bundle: JoinBundle?
    do throws(Failure) {
      bundle = try JoinBundle(answer.bundle ?? [])
    } catch {
      let warning =
        "the files from \(answer.name) were not stored: \(error). Correct bundle/ on that node, and"
        + " copy the files here by hand"
      logger.warning("\(warning)")
      report(ProgressLine(progress: "warning: \(warning)"))
    }
    guard let bundle else { return try directory.removeTree(directory.received) }
    try bundle.store(directory)
    if !bundle.isEmpty {
      report(ProgressLine(progress: "receive \(counted(bundle.files.count, "file"))"))
    }
  }

  /// Stores the join as the start of the node's hooks, before the node becomes a member. On a
  /// worker the join itself is stored too, since no log records it there.
  func recordJoinForHooks(_ next: NodeFile, _ answer: JoinAnswer) throws {
    let isWorker = next.role == .worker
    let hookContext = HookContext(next, directory)
    let joined = hookContext.trigger(
      .joined, index: answer.index, about: hookContext.ownSubject,
      before: nil,
      after: .object([
        ("node", hookContext.ownSubject[0].document),
        ("controlPlane", .texts(answer.endpoints.servers.map(\.name))),
        ("endpoints", .texts(answer.endpoints.addresses)),
      ]))
    try HookLedger.startCluster(
      answer.cluster, after: isWorker ? nil : answer.index - min(1, answer.index),
      list: isWorker ? answer.endpoints : nil, adding: isWorker ? joined : nil, directory)
  }

  /// Stores a demotion for the hooks before it happens, since a worker has no log that records it.
  func recordDemotionForHooks(_ next: NodeFile, _ list: EndpointsAnswer, _ index: UInt64) throws {
    let hookContext = HookContext(next, directory)
    let changed = hookContext.trigger(
      .roleChanged, index: index, about: hookContext.ownSubject, before: nil,
      after: .object([
        ("node", hookContext.ownSubject[0].document),
        ("controlPlane", .texts(list.servers.map(\.name))),
        ("endpoints", .texts(list.addresses)),
      ]))
    try HookLedger.changeRole(after: nil, list: list, adding: changed, directory)
  }

  /// Waits until this node serves as a member after a join or a start, so that its hooks run.
  /// - Throws: `APIError` if the node has left the cluster, or at `end`.
  func waitForRole(until end: UInt64) async throws {
    while true {
      var isReady = state.withLock { $0.changeInProgress == nil }
      switch mode {
      case .starting: isReady = false
      case .controlPlane(let node):
        let isMember = context.key.map { node.appliedState.directory.member($0) != nil } ?? false
        isReady = isReady && isMember
      case .worker: break
      case .departed(let gone): throw Self.departed(gone)
      }
      if isReady { return }
      guard MonotonicClock.now() < end else {
        throw APIError(
          "timed out: this node is a member, but has not started its role yet. Repeat the command "
            + "to wait for that and its hooks", code: "timed-out", .timedOut)
      }
      try await Task.sleep(for: .milliseconds(20))
    }
  }

  /// Waits for the hooks of this node's own join.
  func waitForJoinHooks(_ report: @escaping ProgressHandler) async throws {
    var index: UInt64?
    if case .controlPlane(let node) = mode, let own = file.nodeID {
      index = await node.driver.withReplica { $0.cluster.node(own)?.joinIndex }
    }
    try await hooks.waitForHooks(
      .joined, index: index, standing: "this node is a member of its cluster", report: report)
  }

  // MARK: Departing

  /// Stores the waiting hook triggers before this node gives up its log or its server list, so
  /// that their hooks still run. Repeated calls have no further effect.
  func saveWaitingHookTriggers() async {
    await hooks.stop()
    do {
      guard HookFolder.exists(directory), var ledger = try HookLedger.load(directory),
        ledger.cluster == file.cluster
      else { return }
      if let list = ledger.list, let now = try WorkerState.load(directory)?.list {
        ledger.keep(list, now, hookContext)
      }
      if let handled = ledger.handled {
        if case .controlPlane(let node) = mode {
          try ledger.keep(
            node.log, after: handled, through: node.appliedState.appliedIndex, hookContext)
        } else if directory.hasContent(directory.log) {
          let log = try EventLog.open(directory: directory.log, mode: .readOnly)
          defer { log.close() }
          try ledger.keep(log, after: handled, through: LogSource(log).lastIndex, hookContext)
        }
      }
      try ledger.save(directory)
    } catch {
      logger.warning("hooks: waiting hooks will not run, because they cannot be saved: \(error)")
    }
  }

  /// Returns the current cluster as hooks receive it; nil if this node has no view of it.
  func viewForHooks() async -> Document? {
    let hookContext = hookContext
    switch mode {
    case .controlPlane(let node):
      return hookContext.view(await node.driver.withReplica { $0.cluster })
    case .worker(let worker):
      return .object([
        ("node", hookContext.ownSubject[0].document),
        ("controlPlane", .texts(worker.endpoints.servers.map(\.name))),
        ("endpoints", .texts(worker.endpoints.addresses)),
      ])
    case .starting, .departed: return nil
    }
  }

  /// Returns the trigger for this node's departure.
  /// - Parameter index: the index of the event; nil if unknown.
  func departureTrigger(
    _ hook: HookName, index: UInt64?, actor: String, how: String? = nil, before: Document?
  ) -> HookTrigger {
    let hookContext = hookContext
    let data = [("node", Document.text(hookContext.id))] + (how.map { [("how", .text($0))] } ?? [])
    let event = Document.object([
      ("actor", .text(actor)), ("data", .object(data)),
      ("index", index.map { .number($0) } ?? .null),
      ("type", .text(hook == .left ? "node.left" : "node.removed")),
    ])
    return hookContext.trigger(
      hook, index: index, about: hookContext.ownSubject, event: event, before: before, after: nil)
  }

  /// Stores a trigger, unless one for the same departure is waiting.
  func storeHookTrigger(_ trigger: HookTrigger) throws {
    guard !hooks.hasStored(trigger.hook, cluster: trigger.cluster) else { return }
    try hooks.add(trigger)
  }

  // MARK: Status

  /// The failing hooks of this node, for `status`.
  var hookProblems: [NodeProblem] {
    hooks.failures.map {
      NodeProblem(name: settings.name, recorded: nil, observed: $0.sentence(now: .now))
    }
  }
}

extension ControlPlane: HookLogSource {
  var appliedIndex: UInt64 { appliedState.appliedIndex }
  var members: [MemberDirectory.Entry] { Array(appliedState.directory.members) }
  var hasLeader: Bool { appliedState.leader != nil }
  var timeWithoutLeader: Duration { appliedState.timeWithoutLeader }

  func observedState() async -> (Cluster, ObservedHealth) {
    await driver.withReplica { ($0.cluster, $0.observedHealth) }
  }

  func waitForEvent(after index: UInt64, timeout: Duration) async {
    _ = await appliedState.applied.wait(above: index, timeout: timeout)
  }
}

extension WorkerNode: HookEndpointsSource {}
