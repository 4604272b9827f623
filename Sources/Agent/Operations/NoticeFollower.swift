import Basics
import Lifecycle
import Logging
import Membership
import NodeKit
import Platform
import Replication

/// Follows what the cluster has decided about this node: its removal, another role, or a recovery.
///
/// There is no intent file: the log is the intent, and peers repeat their notice until the node has
/// followed. So a notice is dropped while the node starts or another change runs. A promoted worker
/// fetches what a joining node gets. A demoted node continues with the last list that it knew.
/// node.json keeps the index of the event that gave the role, so that a peer that lags behind
/// cannot undo a newer one.
package struct NoticeFollower: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Makes the change that a notice calls for, and logs why if it cannot.
  package func follow(_ notice: NodeNotice) async {
    switch notice {
    case .departed(let departure): await follow(departure)
    case .demoted(let notice): await followDemotion(notice)
    case .promoted: await followPromotion()
    case .recovered(let mark, let peer): await followRecovery(mark, from: peer)
    case .stopped(let failure): agent.end(.failure(failure))
    }
  }

  private func follow(_ departure: NodeFile.DepartureRecord) async {
    func passOn() {
      agent.reportedDeparture.replace(by: departure)
      agent.changed.raise()
    }
    // The leave in progress finishes the departure.
    // With an unreadable intent, the departure is handled below as a removal.
    if (try? LeaveIntent.load(directory)) != nil { return passOn() }
    if case .starting = mode { return }
    do { try changes.begin(.departure) } catch {
      // A join in progress must stop waiting for its log.
      if changes.joinDigest != nil { passOn() }
      return
    }
    defer { changes.end() }
    guard file.departed == nil else { return }
    logger.error("\(APIError.departed(departure).error)")
    let farewell = agent.hookContext.departure(
      departure.how == "left" ? .left : .removed, index: departure.index, actor: departure.actor,
      how: departure.how, before: await agent.viewForHooks())
    // If a step fails, the runner logs the error or ends the agent with it.
    _ = try? await agent.apply(.removal(departure, farewell: farewell))
  }

  private func followDemotion(_ notice: DemotionNotice) async {
    guard notice.workerSince > file.roleIndex ?? 0, case .controlPlane = mode,
      (try? changes.begin(.demotion)) != nil
    else { return }
    defer { changes.end() }
    guard notice.workerSince > file.roleIndex ?? 0, case .controlPlane(let node) = mode else {
      return
    }
    logger.notice("this node becomes a worker", metadata: ["index": "\(notice.workerSince)"])
    let list = await lastList(node, notice)
    guard !list.servers.isEmpty else {
      return logger.error(
        "this node was demoted, but knows no server to follow as a worker")
    }
    do { try await agent.apply(.demotion(list, since: notice.workerSince)) } catch { return }
    logger.notice("\(settings.name) serves as a worker")
  }

  /// Returns the control plane without this node, from the notice or as this node last knew it.
  private func lastList(_ node: ControlPlane, _ notice: DemotionNotice) async -> EndpointsAnswer {
    let index = notice.workerSince
    var list = await node.driver.withReplica { EndpointsAnswer($0.cluster) }
    if let reported = notice.endpoints, reported.cluster == list.cluster, reported.index >= index {
      // Nodes known before stay seeds: the list in the notice may be old, too.
      let earlier = exchange(&list, with: reported).servers
      for var server in earlier where !reported.servers.contains(where: { $0.key == server.key }) {
        server.apiserver = nil
        list.servers.append(server)
      }
    }
    for missing in node.appliedState.directory.introduced.values
    where !list.servers.contains(where: { $0.key == missing.key.description }) {
      list.servers.append(
        .init(
          node: missing.id.description, name: missing.name, apiserver: nil,
          cluster: missing.cluster.description, key: missing.key.description))
    }
    list.servers.removeAll { $0.node == file.node }
    // This worker must reject lists from before the demotion, which still name it.
    list.index = max(list.index, index - 1)
    return list
  }

  private func followPromotion() async {
    guard case .worker(let worker) = mode, (try? changes.begin(.promotion)) != nil else { return }
    defer { changes.end() }
    let answer: JoinAnswer
    do { answer = try await worker.ask(API.membership) } catch {
      return logger.warning("this node was promoted, but cannot change its role yet: \(error)")
    }
    guard answer.cluster == file.cluster, answer.index > file.roleIndex ?? 0 else { return }
    logger.notice("this node becomes a server", metadata: ["index": "\(answer.index)"])
    do {
      try await agent.apply(.promotion(answer))
      logger.notice("\(settings.name) serves as a server")
    } catch  where agent.outcome == nil {
      logger.warning("this node was promoted, but stays a worker for now: \(error)")
    } catch {}
  }

  private func followRecovery(_ mark: RecoveryMark, from peer: NodeID) async {
    guard case .controlPlane = mode, (try? changes.begin(.following)) != nil else { return }
    defer { changes.end() }
    guard case .controlPlane(let node) = mode,
      mark.incarnation > node.appliedState.recovery?.incarnation ?? 0,
      let entry = node.memberDirectory.peers(without: NodeID(0)).first(where: { $0.id == peer })
    else { return }
    do {
      let address = NodeAddress(entry).preferring(settings.peers)
      let answer = try await client.call(API.membership, at: address, timeout: .seconds(5))
      guard answer.cluster == file.cluster, answer.recovery == mark else { return }
      try await agent.apply(.following(mark, answer))
    } catch  where agent.outcome == nil {
      logger.warning("the cluster was recovered, but this node cannot follow yet: \(error)")
    } catch {}
  }
}
