import Basics
import FeatureKit
import Kubernetes
import Lifecycle
import Logging
import Membership
import NodeKit
import Platform
import Replication
import Rules
import SoftwareFeature

extension ActingAgent: DepartureAccess {
  var hasCAKey: Bool { directory.exists(directory.kubernetes + "/ca.key") }

  func drain(_ name: String, within limit: Duration, ignoresBudgets: Bool) async -> DepartureDrain?
  {
    guard case .controlPlane(let node) = mode, let controllers = node.kubernetes.value?.controllers
    else { return nil }
    var drain = DrainController(node: name, for: .departure)
    let outcome = await controllers.run(&drain, for: limit, mustStop: { isStopping })
    let blockage = ignoresBudgets ? nil : await blockage(of: name, after: outcome)
    let summary =
      switch (blockage, outcome) {
      case (let why?, _): "\(name) was not drained in time: \(why)"
      case (_, .podsLeft([])): "\(name) was drained."
      case (_, .podsLeft(let pods)): await giveUpDrain(of: name, leaving: pods, controllers)
      case (_, .failed(let failure)): "\(name) was not drained: \(failure)."
      case (_, .interrupted): "The drain of \(name) was interrupted."
      }
    logger.notice("\(summary)")
    return DepartureDrain(summary: summary, isBlocked: blockage != nil) { [drain] in
      await uncancelled { await undo(drain, of: name) }
    }
  }

  /// Returns why the pods that a drain has left must not end; nil if they may.
  private func blockage(of name: String, after outcome: DrainOutcome) async -> String? {
    guard outcome != .podsLeft([]), outcome != .interrupted else { return nil }
    guard let budgets = await DrainPreview(agent).budgets(againstDepartureOf: name) else {
      // A node can leave a Kubernetes that is down.
      guard case .podsLeft = outcome else { return nil }
      return "no API server says whether a disruption budget keeps its last pods"
    }
    guard !budgets.isEmpty else { return nil }
    return escapedForDisplay("the disruption budget \(shortList(budgets)) keeps its last pods")
  }

  /// Takes the pods that a drain has left out of their Services, and returns a sentence about them.
  private func giveUpDrain(of name: String, leaving pods: [String], _ controllers: ControllerGroup)
    async -> String
  {
    let obstacle = await DrainPreview(agent).obstacle(of: pods, on: name)
    var withdrawal = WithdrawalController(node: name, movesPods: false)
    if let failure = await controllers.run(&withdrawal, for: .seconds(4)) {
      logger.warning("the last pods of \(name) may still be in their Services: \(failure)")
    }
    return "\(name) was not drained in time: \(obstacle). Such pods end anyway."
  }

  private func undo(_ drain: DrainController, of name: String) async {
    guard drain.hasBegun else { return }
    do {
      try await agent.kubernetes.update(Node.self, named: name) { drain.undo(on: &$0) }
    } catch {
      logger.warning(
        "\(name) takes no pods: \(ChangeFailure(error)). Run: muster kubectl uncordon \(name)")
    }
  }

  func setAPIServer(isWithdrawn: Bool) async {
    let supervisor = agent.supervisor.value
    await isWithdrawn ? supervisor?.withdrawAPIServer() : supervisor?.resumeAPIServer()
  }

  func takeOver(from id: NodeID, fetches: Bool) async throws -> [String: String] {
    try await TakeoverOperation(agent).takeOver(from: id, fetches: fetches)
  }
}

extension ActingAgent: LeaveAccess {
  var hasRemovedPods: Bool { PodRemoval.isComplete(in: directory) }
  var hasVolumes: Bool { directory.exists(directory.volumes) }

  func completePrograms() async throws -> [String] {
    try await ProgramDistributor(access).complete()
  }

  func handOverBackupKeys() async throws {
    for (path, key) in try BackupKeyFiles(directory).keys() {
      var isStored = false
      for server in agent.otherServers where !isStored {
        do {
          _ = try await access.call(API.keepBackupKey(key), at: server, timeout: .seconds(2))
          isStored = true
        } catch {
          logger.info("a server did not take \(path): \(error)")
        }
      }
      // No server answers a removed node, but each has the key that the setting names.
      guard try isStored || isClusterKey(key) else { throw Failure("no server took \(path)") }
    }
  }

  private func isClusterKey(_ key: [UInt8]) throws -> Bool {
    try file.role == .controlPlane
      && directory.recordedState().setup[\.backupKey] == SettingFiles.digest(of: key)
  }

  func requireNoDatastoreClients(to change: String) async throws {
    try await DatastoreQueries(agent).requireNoDatastoreClients(to: change)
  }

  func withdrawPods(report: ProgressHandler) async {
    await PodWithdrawal(agent).withdrawOwn(WithdrawalRequest(movesPods: true), report: report)
  }

  func viewForHooks() async -> JSONValue? { await agent.viewForHooks() }

  func waitForLeaveHooks(report: @escaping ProgressHandler) async throws {
    try await agent.hooks.waitForHooks(
      .left, index: nil, achieved: "this node has left its cluster and is one of its own",
      report: report)
  }

  func outcome(unlessOvertaken request: @escaping @Sendable () async throws -> RequestOutcome)
    async throws -> RequestOutcome?
  {
    let answer = Shared<Result<RequestOutcome, any Error>?>(nil)
    // Not a child task, since the caller must not wait for an answer that may never come.
    let asking = agent.tasks.start {
      do { answer.replace(by: .success(try await request())) } catch {
        answer.replace(by: .failure(error))
      }
      agent.changed.raise()
    }
    defer { asking.cancel() }
    // The wait throws only if the task is cancelled, which means that the agent stops.
    _ = try? await agent.changed.wait {
      answer.value != nil || reportedDeparture != nil || changes.isCancelled
    }
    if reportedDeparture != nil, file.role == .worker {
      // The answer says what became of the pods, and is usually a moment behind that news.
      await TimeLimit.run(.seconds(2)) { await asking.value }
      guard case .success(let outcome)? = answer.value else { return nil }
      return outcome
    }
    return try answer.value?.get()
  }
}
