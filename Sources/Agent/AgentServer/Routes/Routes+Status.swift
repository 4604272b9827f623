// `muster status` and `muster nodes`. These routes gather the facts, and `StatusReport` judges
// them. A worker relays the text of a control-plane node.

import AgentAPI
import Basics
import Hooks
import Lifecycle
import Membership
import NodeCommands
import NodeFiles
import NodeKit
import NodeOptions
import NodeRuntime
import Platform
import Projections
import Reports
import StorageFeature

extension Routes {
  var status: [ServedRoute] {
    [
      answer(API.status) { call in
        let text = try await statusText(call.query)
        try call.check()
        return text
      },
      answer(API.nodes) { try await nodesText($0.query) },
    ]
  }

  private func statusText(_ query: Query) async throws -> String {
    let format = query[.format] ?? "pretty"
    if case .worker(let worker) = agent.mode {
      let route = API.status.with(.format, format).with(.here, agent.file.nodeID)
        .with(.outage, if: query.flag(.outage)).fitting(query.screen)
      let text = try await worker.ask(route)
      guard format == "pretty" else { return text }
      return text + ownProblems.map { query.screen.wrapped($0.sentence) + "\n" }.joined()
    }
    let node = try agent.controlPlane("tell the state")
    if let seconds = try query.number(.wait) {
      try await waitForLeader(of: node, atMost: .seconds(min(seconds, 86400)))
    }
    let report = StatusReport(try await statusFacts(of: node, query))
    let text = try AnswerRenderer.status(report, format: format, on: query.screen)
    // On a terminal, the outage comes before the lines that programs read.
    guard query.flag(.outage), let outage = report.outage else { return text }
    return query.screen.painted(outage, .red, isBold: true) + "\n" + text
  }

  private func nodesText(_ query: Query) async throws -> String {
    let format = query[.format] ?? "table"
    if case .worker(let worker) = agent.mode {
      return try await worker.ask(API.nodes.with(.format, format).fitting(query.screen))
    }
    let view = try await clusterView(of: agent.controlPlane("list nodes"), query)
    return try AnswerRenderer.nodes(StatusReport(view.facts), format: format, on: query.screen)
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
    func problem(_ text: String) -> NodeProblem {
      NodeProblem(name: agent.settings.name, recorded: nil, observed: text)
    }
    return agent.hooks.failures.map { problem($0.sentence(now: .now)) }
      + PendingIntents(agent.acting).problems
      + agent.settings.options.warnings.map(problem)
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
