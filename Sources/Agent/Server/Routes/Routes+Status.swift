// `muster status` and `muster nodes`. These routes gather the facts, and `StatusReport` judges
// them. The answers are values, which the command renders. A worker asks a control-plane node.

import Basics
import FeatureKit
import Hummingbird
import Lifecycle
import Membership
import NodeKit
import Platform
import Projections
import VolumesFeature

extension Routes {
  var status: [ServedRoute] {
    [
      serve(API.status) { call in
        let response = try await statusResponse(call.query)
        try call.check()
        return response
      },
      serve(API.nodes) { try await nodesResponse($0.query) },
    ]
  }

  private func statusResponse(_ query: Query) async throws -> Response {
    if let format = query[.format] {
      return AgentResponse.text(try await statusText(format, query))
    }
    guard case .worker(let worker) = agent.mode else {
      return try AgentResponse.json(await statusReport(query))
    }
    let answer = try await worker.ask(API.status.with(.here, agent.file.nodeID), as: [UInt8].self)
    guard var report = try? JSON.decode(StatusReport.self, answer) else {
      // A server of 0.7.0 has sent text. The command then asks again, with its format.
      return AgentResponse.bytes(answer, type: "text/plain; charset=utf-8")
    }
    report.workerProblems = ownProblems
    return try AgentResponse.json(report)
  }

  private func nodesResponse(_ query: Query) async throws -> Response {
    if let format = query[.format] {
      return AgentResponse.text(try await nodesText(format, query))
    }
    guard case .worker(let worker) = agent.mode else {
      return try AgentResponse.json(await nodeTable(query))
    }
    return AgentResponse.text(try await worker.ask(API.nodes, as: String.self))
  }

  private func statusReport(_ query: Query) async throws -> StatusReport {
    let node = try agent.controlPlane("tell the state")
    if let seconds = try query.number(.wait) {
      try await waitForLeader(of: node, atMost: .seconds(min(seconds, 86400)))
    }
    return StatusReport(try await statusFacts(of: node, query))
  }

  private func nodeTable(_ query: Query) async throws -> NodeTable {
    StatusReport(try await clusterView(of: agent.controlPlane("list nodes"), query).facts).nodes
  }

  private func statusFacts(of node: ControlPlane, _ query: Query) async throws -> StatusFacts {
    let view = try await clusterView(of: node, query)
    async let remoteProblems = MemberQueries(agent).remoteIntentProblems
    var facts = view.facts
    facts.datastore = await DatastoreQueries(agent).datastoreCondition(node)
    facts.reportedProblems = await ownProblems + remoteProblems
    facts.alerts = agent.board.alerts
    let isVoter = view.state.voters.contains(view.observedHealth.observer)
    facts.linked = node.appliedState.links.peers(respondingOnly: isVoter)
    facts.hasRealAPIServers = agent.settings.apiserverEndpoint != nil
    facts.backup = await agent.backupStatus(node)?.report
    let volumes = await VolumeQueries(AgentAccess(agent)).known
    facts.backup?.volumesWithoutCopy = volumes?.countWithoutCopy
    facts.backup?.hasTarget = view.state.setup.takesBackups
    facts.stakes = volumes?.stakes ?? []
    facts.askingWorker = query[.here]
    return facts
  }

  /// Failing hooks, unfinished commands and doubtful options of this node.
  private var ownProblems: [NodeProblem] {
    let sentences =
      agent.hooks.failures.map { $0.sentence(now: .now) } + PendingIntents(agent.acting).sentences
      + agent.settings.options.warnings
    return sentences.map { NodeProblem(node: agent.settings.name, observed: $0) }
  }

  private func waitForLeader(of node: ControlPlane, atMost limit: Duration) async throws {
    let deadline = Deadline(after: limit)
    while await !node.driver.confirm(timeout: .milliseconds(500)) {
      guard !deadline.hasPassed, !node.appliedState.isClosed else {
        throw APIError.timedOut(agent.unreadiness ?? "no leader confirmed its state in time")
      }
    }
  }

  private func clusterView(of node: ControlPlane, _ query: Query) async throws -> ClusterView {
    let isConsistent = query.flag(.consistent)
    let view = await ClusterView.current(
      on: node, timeout: isConsistent ? query.timeout : .milliseconds(250))
    guard !isConsistent || view.basis == .confirmed else {
      throw APIError.timedOut(
        "no leader confirmed that this is the latest state; without --consistent this "
          + "node answers with its own view")
    }
    guard view.state.isFormed else { throw APIError.noLog }
    return view
  }
}

// A request that names a format gets text. Commands and workers of 0.7.0 always name one, and a
// server of 0.7.0 has only text for this worker. Once `OldestPeer` is later, only `format=json` is
// needed, which the doctor and others decode. `Route.asText` and `Query.screen` can then go too.
extension Routes {
  private func statusText(_ format: String, _ query: Query) async throws -> String {
    guard case .worker(let worker) = agent.mode else {
      return try AnswerRenderer.status(await statusReport(query), format: format, on: query.screen)
    }
    let route = API.status.with(.here, agent.file.nodeID).asText(format, on: query.screen)
    let text = try await worker.ask(route, as: String.self)
    guard format == "pretty" || format == "wide" else { return text }
    return text + ownProblems.map { $0.line(on: query.screen) }.joined()
  }

  private func nodesText(_ format: String, _ query: Query) async throws -> String {
    guard case .worker(let worker) = agent.mode else {
      return try AnswerRenderer.nodes(await nodeTable(query), format: format, on: query.screen)
    }
    return try await worker.ask(API.nodes.asText(format, on: query.screen), as: String.self)
  }
}
