import AgentAPI
import Components
import ControllerKit
import ControllerLoop
import Hooks
import KubernetesClient
import KubernetesObjects
import Lifecycle
import Logging
import Membership
import NodeChanges
import NodeControllers
import NodeFiles
import NodeKit
import NodeRuntime
import PlainText
import Platform
import Schema
import SoftwareFeature

extension ActingAgent: DepartureAccess {
  var hasCAKey: Bool { directory.exists(directory.kubernetes + "/ca.key") }

  func drain(_ name: String, within limit: Duration) async -> DepartureDrain? {
    guard case .controlPlane(let node) = mode, let controllers = node.kubernetes.value?.controllers
    else { return nil }
    var drain = DrainController(node: name, for: .departure)
    let summary =
      switch await controllers.run(&drain, for: limit, mustStop: { isStopping }) {
      case .podsLeft([]): "\(name) was drained."
      case .podsLeft(let pods):
        "\(name) was drained but for \(counted(pods.count, "pod")), which did not end in time: "
          + escapedForDisplay("\(shortList(pods)).")
      case .failed(let failure): "\(name) was not drained: \(failure)."
      case .interrupted: "The drain of \(name) was interrupted."
      }
    logger.notice("\(summary)")
    return DepartureDrain(summary: summary) { [drain] in
      await uncancelled { await undo(drain, of: name) }
    }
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

  func requireNoDatastoreClients(to change: String) async throws {
    try await DatastoreQueries(agent).requireNoDatastoreClients(to: change)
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
    return try answer.value?.get()
  }
}
