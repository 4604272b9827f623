// Reads of the agent's and the cluster's state. A worker asks a control-plane node for the latter.

import Basics
import Crypto
import FeatureKit
import Hummingbird
import Membership
import NIOCore
import NIOHTTP1
import NodeKit
import Platform
import Projections
import Replay
import Replication

extension Routes {
  var health: [ServedRoute] {
    [API.ready, API.healthy].map { route in
      serve(route) { _ in
        let reason = await agent.unreadinessForClients()
        return AgentResponse.text(
          reason.map { "not ready: \($0)\n" } ?? "ok\n",
          status: reason == nil ? .ok : .serviceUnavailable)
      }
    } + [
      answer(API.live) { _ in "ok\n" },
      answer(API.version) { _ in
        [
          "version": Version.program, "eventFormat": "\(Version.eventFormat)",
          "protocol": "\(Version.protocolNumber)",
          "apiserver": agent.settings.apiserverEndpoint == nil ? "embedded" : "kubernetes",
          "proxy": agent.settings.hasProxy ? "on" : "off", "start": agent.startNumber,
        ]
      },
      serve(API.metrics) { _ in await AgentMetrics(agent: agent).response() },
      answer(API.waiting) { _ in await MemberQueries(agent).missingLeaderReason ?? "" },
      answer(API.options) { _ in
        // A node without a log, such as a worker, reports its options without the cluster's state.
        let state = try? await agent.controlPlane("read the log").cluster()
        return OptionsReport(running: agent.settings, recorded: agent.file, state: state)
      },
    ]
  }

  /// Returns the only route of the port for metrics, which knows no keys.
  /// - Parameter token: what clients must send; nil if they need nothing.
  func plainMetrics(token: String?) -> ServedRoute {
    // Digests are compared in constant time.
    let expected = token.map { SHA256.hash(data: Array("Bearer \($0)".utf8)) }
    return serve(API.Get<String>(.GET, API.metrics.path, .anyone)) { call in
      let given = call.request.headers[.authorization].map { SHA256.hash(data: Array($0.utf8)) }
      if expected == nil || given == expected { return await AgentMetrics(agent: agent).response() }
      let advice = "send the token of this node's file metrics-token: Authorization: Bearer TOKEN\n"
      return Response(
        status: .unauthorized, headers: [.wwwAuthenticate: "Bearer"],
        body: .init(byteBuffer: ByteBuffer(string: advice)))
    }
  }

  var state: [ServedRoute] {
    [
      serve(API.health) { _ in try await clusterHealth() },
      serve(API.endpoints) { call in
        if case .key = call.client, case let member = try call.member, member.role == .worker,
          case .controlPlane(let node) = agent.mode
        {
          node.driver.post(.workerContact(member.id))
          if let index = try call.query.number(.after) {
            node.appliedState.notePoll(member.id, index: index)
          }
        }
        let response = try await endpoints(call.query)
        try call.check()
        return response
      },
      answer(API.observation) { _ in
        ObservationAnswer(
          try await CommandPreviewer(agent).basis().observation, by: agent.settings.name)
      },
      serve(API.whatIf) { call in
        let query = call.query
        let preview = try await CommandPreviewer(agent).preview(
          query[.suppose] ?? "", of: query[.node], force: query[.force])
        return query[.format] == "json"
          ? try AgentResponse.json(preview) : AgentResponse.text(preview.text)
      },
      serve(API.policy) { call in
        let node = try agent.controlPlane("read the policy")
        let settings = await node.driver.withReplica {
          PolicySettings($0.cluster.policy, damping: $0.options.damping)
        }
        return AgentResponse.text(
          try AnswerRenderer.policy(settings, format: call.query[.format] ?? "json"))
      },
      answer(API.tokens) { call in
        let node = try agent.controlPlane("list tokens")
        let list = await node.driver.withReplica { TokenList($0.cluster, now: $0.time) }
        return try await withTaskExecutorPreference(globalConcurrentExecutor) {
          try AnswerRenderer.tokens(list, format: call.query[.format] ?? "pretty")
        }
      },
      serve(API.datastore) { call in
        let node = try agent.controlPlane("tell about the datastore")
        let queries = DatastoreQueries(agent)
        let answer = try await queries.datastoreAnswer(node, asksLeader: !call.query.flag(.own))
        let format = call.query[.format] ?? "json"
        let pretty = format == "pretty" ? answer.text(await queries.datastoreCondition(node)) : ""
        return AgentResponse.text(try AnswerRenderer.text(answer, pretty: pretty, format: format))
      },
    ]
  }

  /// Returns the endpoints, at once or when they change (`after`, `wait`).
  private func endpoints(_ query: Query) async throws -> Response {
    let node = try agent.controlPlane("tell endpoints")
    let after = try query.number(.after) ?? 0
    let wait = min(try query.number(.wait) ?? 0, 60)
    guard node.appliedState.timeWithoutLeader < .seconds(5) else {
      throw APIError(
        "this node has had no contact to a leader for 5 s; ask another", code: .noLeader,
        .timedOut)
    }
    if after > node.appliedState.endpoints.version,
      await node.driver.confirm(timeout: .seconds(2))
    {
      var answer = try node.appliedState.endpointsAnswer().answer
      if answer.index < after {
        answer.isRestored = true
        return try AgentResponse.json(answer)
      }
    }
    if wait > 0, node.appliedState.endpoints.version <= after {
      await node.appliedState.endpoints.wait(above: after, timeout: .seconds(Int64(wait)))
    }
    let (answer, body) = try node.appliedState.endpointsAnswer()
    return Response(
      status: .ok,
      headers: [
        .contentType: "application/json", .eTag: "\"\(answer.incarnation)-\(answer.index)\"",
      ], body: .init(byteBuffer: body))
  }

  /// Returns the health of the cluster, from this node's view and the answers of its peers.
  private func clusterHealth() async throws -> Response {
    if case .worker(let worker) = agent.mode {
      let text = try await worker.ask(API.health, as: String.self, timeout: .seconds(8))
      guard worker.isPinned else { return AgentResponse.text(text) }
      var answer = try JSON.decode(Health.self, Array(text.utf8))
      answer.note("\(agent.settings.name)'s own list is pinned", at: "workers")
      return try AgentResponse.json(answer)
    }
    let node = try agent.controlPlane("tell its health")
    async let condition = DatastoreQueries(agent).settledDatastoreCondition(node)
    let answers = try await replicas(awaitsOneIndex: false)
    let datastore = await condition
    var view = await ClusterView.current(on: node, timeout: .milliseconds(1000))
    view.observedHealth = view.observedHealth.including(datastore, in: view.state)
    var facts = HealthFacts(view, answers)
    facts.datastore = datastore
    if let address = view.state.sharedAPIAddress {
      facts.reachesAPIAddress = await FloatingAddresses(agent).reachesAPI(at: address)
    }
    // The leader looks at the workloads only now and then, and a gate needs the present.
    facts.alerts.removeAll { $0.isOne(of: .workloads) }
    // Another failure would be the cause of this one.
    if Health(facts).isGood, let alert = await WorkloadCheck(agent).alert(in: view.state) {
      facts.alerts.append(alert)
    }
    return try AgentResponse.json(Health(facts))
  }
}

extension HealthFacts {
  init(_ view: ClusterView, _ answers: ReplicasAnswer) {
    var newest: [NodeID: ReplicaAnswer.WorkerPoll] = [:]
    for (worker, poll) in answers.replicas.flatMap({ Array($0.answer?.polls ?? [:]) }) {
      guard let id = NodeID(worker), poll.age < newest[id]?.age ?? .max else { continue }
      newest[id] = poll
    }
    self.init(
      cluster: view.state, observedHealth: view.observedHealth,
      isConfirmed: view.basis == .confirmed,
      replicas: answers.replicas.map { ReplicaFacts($0) }, comparedAt: answers.index,
      divergent: answers.comparison.outliers, endpointIndexes: newest.mapValues(\.index),
      alerts: answers.replicas.flatMap { $0.answer?.alerts ?? [] }.distinct)
  }
}

extension HealthFacts.ReplicaFacts {
  init(_ answer: ReplicasAnswer.ReplicaReport) {
    self.init(name: answer.name, applied: answer.answer?.applied, problem: answer.problem)
    clockAhead = answer.clockAhead.map { .milliseconds($0) }
    clockError = .milliseconds(answer.clockError ?? 0)
    logUsage = answer.answer?.fill
    diskFree = answer.answer?.diskFree
  }
}
