// Switches a promoted or demoted node to the role that the log gives it.
//
// There is no intent file: the log is the intent. A worker that finds itself in the control plane's
// list fetches what a joining node gets and starts with an empty log. A control-plane node that its
// peers reject as a worker continues with the last list that it knew. The rename of node.json makes
// the switch: before it, a restart learns the same and starts over; after it, `Formation.recover`
// finishes. node.json keeps the index of the event that gave the role, so that a node that lags
// behind cannot undo a newer one.

import AgentAPI
import FoundationEssentials
import Hooks
import Logging
import Membership
import NodeFiles
import NodeOptions
import Platform
import Replication
import Synchronization
import WorkerProxy

extension Daemon {
  /// Handles a verified member's notice that this control-plane node is a worker now.
  func learnOfDemotion(_ notice: DemotionNotice) async {
    // A node that is still starting cannot be stopped. It dials its peers later and gets the notice
    // again.
    guard notice.workerSince > file.roleIndex ?? 0, case .controlPlane = mode else { return }
    do { try beginChange("a demotion") } catch { return }
    defer { endChange() }
    guard notice.workerSince > file.roleIndex ?? 0, case .controlPlane(let node) = mode else {
      return
    }
    logger.notice(
      "this node becomes a worker", metadata: ["index": "\(notice.workerSince)"])
    let list = await lastList(node, notice)
    guard !list.servers.isEmpty else {
      logger.error("this node was demoted, but knows no control-plane node to follow as a worker")
      return
    }
    do {
      try await becomeWorker(list, since: notice.workerSince)
      logger.notice("\(settings.name) serves as a worker")
    } catch {
      end.finish(.failure(Failure.cannot("go on as a worker", error)))
    }
  }

  /// Returns the control plane without this node, from the notice or as this node last knew it.
  private func lastList(_ node: ControlPlane, _ notice: DemotionNotice) async -> EndpointsAnswer {
    let index = notice.workerSince
    var list = await node.driver.withReplica { EndpointsAnswer($0.cluster) }
    if let reported = notice.endpoints, reported.cluster == list.cluster, reported.index >= index {
      // Nodes known before stay seeds: the list in the notice may be old, too.
      let missing = list.servers.filter { server in
        !reported.servers.contains { $0.key == server.key }
      }
      list = reported
      list.servers += missing.map { server in
        var server = server
        server.apiserver = nil
        return server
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

  /// Switches this node to a worker. Every step can be repeated.
  private func becomeWorker(_ list: EndpointsAnswer, since index: UInt64) async throws {
    await saveWaitingHookTriggers()
    await stopNode()
    // A worker must not keep files that only the control plane gets.
    try directory.removeTree(directory.received)
    try directory.write(try WorkerState(list).encoded(), to: directory.workerState)
    try ProxyArguments.writeDefaults(directory)
    var newFile = file
    newFile.role = .worker
    newFile.isArbiter = nil
    newFile.roleIndex = index
    try recordDemotionForHooks(newFile, list, index)
    try await switchRole(newFile)
  }

  /// Handles the promotion of this worker, which found itself in the control plane's list.
  func learnOfPromotion() async {
    guard case .worker(let worker) = mode else { return }
    do { try beginChange("a promotion") } catch { return }
    defer { endChange() }
    let answer: JoinAnswer
    do {
      answer = try await worker.membership()
    } catch {
      return logger.warning("this node was promoted, but cannot change its role yet: \(error)")
    }
    guard answer.cluster == file.cluster, answer.index > file.roleIndex ?? 0 else { return }
    logger.notice(
      "this node becomes a control-plane node", metadata: ["index": "\(answer.index)"])
    let newFile: NodeFile
    do {
      newFile = try prepareControlPlane(answer)
    } catch {
      return logger.warning("this node was promoted, but stays a worker for now: \(error)")
    }
    do {
      await saveWaitingHookTriggers()
      await stopNode()
      try HookLedger.changeRole(after: answer.index - min(1, answer.index), directory)
      try await switchRole(newFile)
      await announceEndpoints()
      logger.notice("\(settings.name) serves as a control-plane node")
    } catch {
      end.finish(.failure(Failure.cannot("go on as a control-plane node", error)))
    }
  }

  /// Prepares all files of a control-plane node while the worker still runs. Every step can be
  /// repeated.
  private func prepareControlPlane(_ answer: JoinAnswer) throws -> NodeFile {
    if let certificate = answer.kubernetesCA {
      try KubernetesFiles(directory).store(certificate: certificate, key: answer.kubernetesKey)
    }
    try IntroductionLetter(members: answer.members, chain: answer.introductions).save(directory)
    var newFile = file
    newFile.role = .controlPlane
    newFile.roleIndex = answer.index
    newFile.adopt(answer)
    try prepareEmptyLog(newFile)
    try storeBundle(from: answer, report: { _ in })
    return newFile
  }

  /// Switches to a new node.json and starts the node in its role.
  private func switchRole(_ newFile: NodeFile) async throws {
    try newFile.save(directory)
    try Formation.recover(directory)
    state.withLock { $0.file = newFile }
    try await startNode()
  }
}
