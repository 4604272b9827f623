import AgentAPI
import Components
import Logging
package import Membership
import NodeChanges
import NodeFiles
import NodeKit
import NodeOptions
package import NodeRuntime
import Platform
import Projections

/// Before a server goes, the others get all that only it has. `leave`, `role`, `remove-node` and
/// their previews share this. The list is the files of settings, and each feature's `lacks`.
package struct Handover: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  // MARK: On a server that stays

  /// Returns what this node lacks, each with the reason.
  package func takeOver(from id: NodeID?, fetches: Bool) async throws -> [String: String] {
    let cluster = try await Configuring(agent).confirmed(to: "take over").cluster
    guard let member = id.flatMap(cluster.node) else {
      throw Failure("that node is no member", .refused)
    }
    var reasons: [String: String] = [:]
    for lack in try await lacks(comparedWith: member, in: cluster) {
      reasons[lack.title] = "\(settings.name) is fetching it"
      let job = Job("handover of \(lack.title)", in: file.cluster, index: 0)
      guard fetches else { continue }
      let problem = try await agent.jobs.result(of: job, waiting: .zero) { () -> String in
        do { try await lack.fetch() } catch { return "on \(settings.name), \(error)" }
        return ""
      }
      guard let problem else { continue }
      agent.jobs.forget(job)
      if !problem.isEmpty { reasons[lack.title] = problem }
    }
    return reasons
  }

  private func lacks(comparedWith member: Member, in cluster: Cluster) async throws -> [Lack] {
    var digests = cluster.setup.files
    // Exports and the history need earlier keys, too.
    if !member.isSuspected, Self.takesPart(member) {
      digests.formUnion(
        try await call(API.settingFiles, at: member, timeout: .seconds(2)).compactMap { Digest($0) }
      )
    }
    let missing = digests.filter { Configuring(agent).files.read($0) == nil }
    var lacks =
      missing.isEmpty
      ? []
      : [
        Lack("keys or other files of settings") {
          try await Configuring(agent).fetch(missing, in: cluster)
        }
      ]
    for feature in agent.features.value {
      lacks += try await feature.lacks(comparedWith: member, in: cluster)
    }
    return lacks
  }

  /// Returns the digests of the whole files of settings that this node has.
  package func settingFiles() async throws -> [String] {
    try await LocalMachine.names(in: directory.settingFiles).filter {
      Digest($0).flatMap(Configuring(agent).files.read) != nil
    }
  }

  // MARK: For a command

  private static func takesPart(_ member: Member) -> Bool {
    !member.record.reported.precedes("0.5.0")
  }

  /// Returns what no other server has, each with a reason.
  private func onlyCopies(on member: Member, in cluster: Cluster, fetches: Bool) async throws
    -> [String: String]
  {
    let others = cluster.controlPlane.filter {
      $0.id != member.id && !$0.record.isArbiter && Self.takesPart($0)
    }
    guard member.isActive, member.isControlPlane, cluster.setup.since != nil, !others.isEmpty else {
      return [:]
    }
    var common: [String: String]?
    var problems: [String] = []
    for other in others.sorted(by: {
      ($0.isSuspected ? 1 : 0, $0.joinIndex) < ($1.isSuspected ? 1 : 0, $1.joinIndex)
    }) where common?.isEmpty != true {
      do {
        let route = API.takeOver.with(.nodeID, member.id).with(.fetch, fetches)
        let lacks = try await access.call(route, at: other, timeout: .seconds(8)) {
          try await takeOver(from: member.id, fetches: fetches)
        }
        common = common.map { $0.filter { lacks[$0.key] != nil } } ?? lacks
      } catch {
        problems.append("\(other.name): \(error)")
      }
    }
    guard let common else { throw Failure(problems.joined(separator: "; "), .timedOut) }
    return common
  }

  /// Returns the sentences for a preview.
  func notes(about member: Member, on node: ControlPlane) async -> [String] {
    let (cluster, health) = await node.observed()
    guard member.isControlPlane, cluster.controlPlane.count > 1 else { return [] }
    // The command itself asks again, waits, and names the reason.
    let only =
      await TimeLimit.run(.seconds(1)) {
        try? await onlyCopies(on: member, in: cluster, fetches: false)
      } ?? nil
    var notes: [String] = []
    if let only, !only.isEmpty {
      notes.append(
        "only \(member.name) has \(shortList(only.keys.sorted())); another server has to fetch that"
      )
    } else if only == nil, cluster.setup.since != nil {
      notes.append("it is not known yet whether only \(member.name) has some images or keys")
    }
    let absent = cluster.nodes.filter {
      $0.isActive && !$0.isControlPlane && !$0.record.isKeyless
        && health.observations[$0.id]?.ready != true
    }
    let stranded = absent.filter { worker in
      cluster.controlPlane.allSatisfy { $0.id == member.id || $0.roleIndex > worker.roleIndex }
    }
    return notes
      + stranded.prefix(5).map { worker in
        let outlook =
          Self.takesPart(worker)
          ? "The servers tell it once it is back" : "It needs muster 0.5.0 to find them"
        return "\(worker.name) is out of contact, and may know no other server. \(outlook)"
      }
  }

  /// Waits until the other servers have all that a member has.
  /// - Returns: what is left at the deadline, as a sentence; nil if nothing is.
  func finish(
    of member: Member, on node: ControlPlane, until deadline: Deadline, _ report: ProgressHandler
  ) async throws -> String? {
    var failures: [String: String] = [:]
    var said = ""
    while true {
      var left: String
      do {
        let only = try await onlyCopies(on: member, in: node.cluster(), fetches: true)
        guard let first = only.keys.min() else { return nil }
        failures.merge(only.filter { $0.value.hasPrefix("on ") }) { _, new in new }
        left =
          "only \(member.name) has \(shortList(only.keys.sorted())): "
          + "\(failures[first] ?? only[first] ?? "")"
      } catch {
        left = "no other server says whether it has the images and keys (\(error))"
      }
      left = escapedForDisplay(left)
      if changes.isCancelled { throw APIError.cancelled }
      if deadline.hasPassed || isStopping { return left }
      if exchange(&said, with: left) != left { report(ProgressLine(progress: "waiting: \(left)")) }
      try await Task.sleep(for: .milliseconds(500))
    }
  }

  /// Does the same, and refuses the command if something is left.
  func require(
    of member: Member, on node: ControlPlane, until deadline: Deadline, _ report: ProgressHandler
  ) async throws {
    // Without a leader, the command fails for that reason.
    guard node.hasLeader, await isInContact(member, node),
      let left = try await finish(of: member, on: node, until: deadline, report)
    else { return }
    throw Failure(
      "nothing was changed, since \(left).\nnext: remove that cause or wait, and repeat the "
        + "command. For an image that no node has any more: muster images remove NAME",
      .timedOut)
  }

  /// Has a member hand over what it still can before its removal, and returns what is lost.
  func salvage(_ target: String, within limit: Duration) async throws -> [String] {
    let node = try agent.controlPlane("remove nodes")
    guard node.hasLeader, let member = await node.cluster().node(matching: target) else {
      return []
    }
    let isThere = await isInContact(member, node)
    guard isThere || member.isSuspected else { return [] }
    let left = try await finish(
      of: member, on: node, until: Deadline(after: isThere ? limit : .zero)
    ) { _ in }
    return left.map { ["warning: at its removal, \($0). See: muster status"] } ?? []
  }

  private func isInContact(_ member: Member, _ node: ControlPlane) async -> Bool {
    await node.observed().1.observations[member.id]?.ready == true || member.id == file.nodeID
  }
}
