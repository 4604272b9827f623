import Basics
import FeatureKit
import Glibc
import Kubernetes
import Logging
package import Membership
import NIOCore
import NIOPosix
import NodeKit
import Platform
package import Rules
import Transport

/// Looks for machines, fences them, and lets them come back.
package struct MachineFencer: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  private var now: Instant { MonotonicClock.now() }

  /// Connects to the agents and kubelets of machines, and returns the milliseconds since each was
  /// last known to be alive.
  package func look(for ids: [String]) async throws -> [String: Int64] {
    let cluster = await (try agent.controlPlane("look for nodes")).cluster()
    let members = ids.compactMap(NodeID.init).compactMap(cluster.node)
    let signs = agent.failover.signs
    await withDiscardingTaskGroup { probes in
      for member in members where !signs.withLock({ $0.hasFreshHeartbeat(member.id, at: now) }) {
        let address = NodeAddress(member).preferring(settings.peers).address
        probes.addTask {
          await look(for: .agent(key: member.record.key), of: member, at: address.port)
        }
        probes.addTask { await look(for: .kubelet, of: member, at: ComponentNode.kubeletPort) }
      }
    }
    return signs.withLock { signs in
      members.reduce(into: [:]) { all, member in
        all[member.id.description] = signs.silence(of: member.id, at: now).map {
          $0.wholeMilliseconds
        }
      }
    }
  }

  /// Notes a sign of life if a port accepts a connection, unless a stranger answers there.
  private func look(for owner: MemberPort.Owner, of member: Member, at number: UInt16) async {
    let port = MemberPort(node: member.id, owner: owner)
    let address = HostPort(host(of: member).description, Int(number))
    let memory = agent.failover
    let wasStranger = memory.strangers.value.contains(port)
    var isStranger = false
    if await accepts(host(of: member), number) {
      func noteSign() { memory.signs.withLock { $0.note(member.id, at: now) } }
      // The sign of a machine that hangs does not wait for the handshake's time limit.
      if !wasStranger { noteSign() }
      isStranger = await port.hasStranger(at: address, httpGroup)
      if wasStranger, !isStranger { noteSign() }
    }
    memory.strangers.withLock { if isStranger { $0.insert(port) } else { $0.remove(port) } }
    if isStranger, !wasStranger {
      logger.warning("something other than \(member.name) answers at its address \(address)")
    }
  }

  /// Returns whether a connection succeeds. A failure does not prove that the machine is off.
  func accepts(_ host: Host, _ port: UInt16) async -> Bool {
    (try? await connect(host, port)) != nil
  }

  private func connect(_ host: Host, _ port: UInt16) async throws {
    let limit = TimeAmount.nanoseconds(OutageJudge.probeLimit.wholeNanoseconds)
    try await ClientBootstrap(group: httpGroup).connectTimeout(limit)
      .connect(host: host.description, port: Int(port)).get().close(promise: nil)
  }

  private func host(of member: Member) -> Host {
    NodeAddress(member).preferring(settings.peers).address.host
  }

  package func reachesKubelet(of member: Member) async -> Bool {
    guard await accepts(host(of: member), ComponentNode.kubeletPort) else { return false }
    let address = HostPort(host(of: member).description, Int(ComponentNode.kubeletPort))
    return await !MemberPort(node: member.id, owner: .kubelet).hasStranger(at: address, httpGroup)
  }

  /// Returns whether the machine refuses connections. Its containers may run without a kubelet.
  private func refuses(_ member: Member) async -> Bool {
    do { try await connect(host(of: member), ComponentNode.kubeletPort) } catch {
      let cause = (error as? NIOConnectionError)?.connectionErrors.first?.error ?? error
      return (cause as? IOError)?.errnoCode == ECONNREFUSED
    }
    return false
  }

  /// Has all control-plane nodes look for machines.
  package func survey(_ suspects: [NodeID], in cluster: Cluster) async -> OutageJudge.Answers {
    let ids = suspects.map(\.description)
    let start = now
    let signs = agent.failover.signs
    let peers = OutageJudge.witnesses(in: cluster, signs.value, at: start)
    return await withTaskGroup(of: (NodeID, [NodeID: Instant]?).self) { calls in
      for peer in peers {
        calls.addTask {
          // This node notes its own signs as it finds them.
          if peer.id == file.nodeID {
            return (peer.id, (try? await look(for: ids)).map { _ in [:] })
          }
          // A witness that fails is left out of the answers, so it confirms no silence.
          let answer = try? await call(API.survey(ids), at: peer, timeout: OutageJudge.answerLimit)
          let times = answer?.reduce(into: [NodeID: Instant]()) { times, row in
            if let id = NodeID(row.key) { times[id] = now - .milliseconds(max(0, row.value)) }
          }
          return (peer.id, times)
        }
      }
      var answers: OutageJudge.Answers = [:]
      var awaited = Set(peers.map(\.id))
      for await (peer, times) in calls {
        answers[peer] = times
        awaited.remove(peer)
        if !OutageJudge.waits(for: awaited, suspects: suspects, signs.value, from: start, to: now) {
          calls.cancelAll()
        }
      }
      return answers
    }
  }

  package func record(_ event: FailoverEvent) async throws {
    _ = try await CommandSubmitter(agent).append(
      .setUp(.failover(event)), id: .generate(), actor: settings.name, timeout: .seconds(2))
  }

  /// Records a person's word that a machine is off or its disk dead, and returns what follows.
  package func fence(_ request: FenceRequest, actor: String) async throws -> String {
    let installer = SettingsInstaller(agent)
    let (node, cluster) = try await installer.confirmed(to: "fence a node")
    guard let member = cluster.node(matching: request.target), member.runs(.kubelet) else {
      throw Failure(
        "muster runs no pods on a node \(quoted(request.target)); see: muster nodes", .refused)
    }
    guard cluster.setup.failsOver else { throw Failure(KubernetesSetup.noFailover, .refused) }
    var outage = cluster.setup.failover.outages[member.id]
    guard OutageJudge.watches(member) else {
      throw Failure(
        "\(member.name) runs an earlier muster, which would start its old pods. Remove the node",
        .refused)
    }
    guard outage?.fence == nil else { return "\(member.name) is fenced already.\n" }
    let hasDeadDisk = agent.failover.signs.value.deadDisks.contains(member.id)
    let silence =
      hasDeadDisk ? .zero : try await requireSilence(of: member, node, isDown: outage != nil)
    if !request.isForced { try await requireNoDataLeft(on: member) }
    if outage == nil {
      let since = Timestamp.now - .seconds(silence.wholeSeconds)
      // The leader may have been first.
      try? await installer.append(.failover(.down(member.id, since: since)), actor: actor)
      outage = try await installer.confirmed(to: "fence a node").cluster.setup.failover.outages[
        member.id]
    }
    try await installer.append(
      .failover(.fenced(member.id, outage: outage?.index ?? 0)), actor: actor,
      reason: request.reason)
    let claims = node.kubernetes.value?.claims(on: member.name, in: cluster) ?? []
    return "\(member.name) is fenced, and its pods start elsewhere"
      + (claims.isEmpty ? "" : ", but for those of \(shortList(claims)), whose data is only there")
      + ". When \(hasDeadDisk ? "its disk works" : "it is switched on") again, it comes back by "
      + "itself.\n"
      + (claims.isEmpty ? "" : "For which of those PVCs muster restores, see: muster status\n")
  }

  /// A fence ends all pods of a machine, also those whose data is only there.
  private func requireNoDataLeft(on member: Member) async throws {
    let forced = "muster fence \(member.name) --force"
    let pods: [String]
    do { pods = try await agent.kubernetes.podsWithData(on: member.name) } catch {
      throw Failure(
        "nothing was changed, since no API server says whether pods have data in a hostPath of "
          + "\(member.name) (\(error)). Repeat the command; if none has: \(forced)", .timedOut)
    }
    guard !pods.isEmpty else { return }
    throw Failure(
      "nothing was changed, since \(escapedForDisplay(shortList(pods))) would start elsewhere "
        + "without the data in a hostPath of \(member.name). If all nodes share that directory, or "
        + "once you have scaled that workload to 0: \(forced)", .dangerous)
  }

  /// Looks for a machine until it has been silent for long enough, and returns for how long.
  private func requireSilence(of member: Member, _ node: ControlPlane, isDown: Bool) async throws
    -> Duration
  {
    let deadline = Deadline(after: .seconds(15))
    while true {
      let start = now
      let cluster = await node.cluster()
      let answers = await survey([member.id], in: cluster)
      let (suffices, silence, isKnown) = agent.failover.signs.withLock {
        (
          OutageJudge.absorb(answers, into: &$0, cluster, at: now),
          $0.knownSilence(of: member.id, at: now), $0.silence(of: member.id, at: now) != nil
        )
      }
      let isUnready = isDown || node.kubernetes.value?.isUnready(member.name) == true
      guard silence > now - start + Outage.heartbeatInterval, isKnown || isUnready,
        await !refuses(member)
      else {
        throw Failure(
          "\(member.name) is in contact, so it is not off, and nothing was changed. If it is "
            + "broken, switch it off first. To move its pods: muster maintenance "
            + "enter \(member.name) --drain",
          .dangerous)
      }
      if suffices, silence >= OutageJudge.downAfter { return silence }
      guard !deadline.hasPassed else {
        throw Failure("not all servers answer. See: muster status", .timedOut)
      }
      try await Task.sleep(for: .milliseconds(500))
    }
  }

  /// Returns once the log has a node as up.
  /// - Parameter id: nil for this node.
  package func comeBack(_ id: NodeID? = nil) async throws {
    if case .worker(let worker) = mode {
      _ = try await worker.ask(API.comeback)
      return
    }
    let cluster = try await SettingsInstaller(agent).confirmed(to: "ask for the node's state")
      .cluster
    guard let id = id ?? file.nodeID, let outage = cluster.setup.failover.outages[id] else {
      return
    }
    guard outage.fence == nil else {
      throw Failure("the node was fenced, and its old pods are not gone yet", .refused)
    }
    try await record(.up(id, fence: 0))
  }
}
