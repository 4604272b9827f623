// Routes for the history commands: how far the log is applied, digests of the views, and whether
// all replicas have the same history. The commands read the events themselves from the disk.

import AgentAPI
import EventLog
import FoundationEssentials
import History
import Hummingbird
import Membership
import NIOHTTP1
import NIOPosix
import NodeFiles
import NodeOptions
import Platform
import Projections
import Replication

extension Routes {
  func history(_ router: AgentRouter) {
    route(router, .get, "/v1/log") { request, context in
      _ = try await requireControlPlane(request, context)
      let node = try daemon.controlPlane("read the log")
      let query = Query(request)
      if let after = try query.number("after") {
        _ = await node.appliedState.applied.wait(
          above: after, timeout: .seconds(Int64(min(try query.number("wait") ?? 0, 60))))
        _ = try await requireControlPlane(request, context)
      }
      return try AgentResponse.json(
        LogPosition(
          cluster: node.appliedState.directory.cluster.description, name: daemon.settings.name,
          applied: node.appliedState.appliedIndex))
    }
    route(router, .get, "/v1/log/digests") { request, context in
      _ = try await requireControlPlane(request, context)
      return try AgentResponse.json(try await digests())
    }
    route(router, .get, "/v1/log/replica") { request, context in
      _ = try await requireControlPlane(request, context)
      let query = Query(request)
      return try AgentResponse.json(
        try await replica(at: query.number("index"), verifies: query.flag("verify")))
    }
    route(router, .get, "/v1/log/replicas") { request, context in
      _ = try await requireControlPlane(request, context)
      return try AgentResponse.json(try await replicas(verify: Query(request).flag("verify")))
    }
    route(router, .get, "/v1/health") { request, context in
      try await requireMember(request, context)
      return try await health(Query(request))
    }
  }

  /// Returns the digests of the current views.
  private func digests() async throws -> DigestsAnswer {
    let node = try daemon.controlPlane("read the log")
    let cluster = await node.driver.withReplica { $0.cluster }
    return await withTaskExecutorPreference(globalConcurrentExecutor) {
      DigestsAnswer(ProjectionDigests(cluster))
    }
  }

  /// Returns this node's part of the comparison.
  /// - Parameter verifies: lets another process verify every hash of the log.
  private func replica(at index: UInt64?, verifies: Bool) async throws -> ReplicaAnswer {
    let node = try daemon.controlPlane("read the log")
    let applied = node.appliedState.appliedIndex
    let digests = try await digests()
    let requestedIndex = index ?? applied
    let space = try? node.log.space()
    let path = node.log.directory
    let examination =
      verifies
      ? try await NIOThreadPool.singleton.runIfActive {
        try LogExamination.run(path, isWhole: true)
      } : nil
    var (hash, damage) = (ChainHash?.none, examination?.damage)
    do throws(LogError) {
      if requestedIndex <= applied { hash = try node.log.chainHash(at: requestedIndex) }
    } catch {
      damage = damage ?? error.text
    }
    return ReplicaAnswer(
      name: daemon.settings.name, applied: applied, hash: hash?.description,
      digests: digests, version: Version.program, clock: Timestamp.now.milliseconds,
      fill: space?.fill, diskFree: space?.diskFree, polls: node.appliedState.polls,
      verified: examination?.intactThrough, damage: damage, alerts: daemon.alerts)
  }

  /// Compares all replicas at the lowest index that each answering node has applied.
  /// - Parameters:
  ///   - verify: lets each node verify every hash of its log.
  ///   - awaitsOneIndex: asks again until the views of all nodes are of one index.
  func replicas(verify: Bool = false, awaitsOneIndex: Bool = true) async throws -> ReplicasAnswer {
    let node = try daemon.controlPlane("compare replicas")
    let members = node.appliedState.directory.controlPlane.sorted { $0.name < $1.name }
    let first = try await queryReplicas(members, at: nil)
    // Nodes that did not answer are not asked again.
    let unreachable = first.filter { $0.answer == nil }
    let others = members.filter { member in !unreachable.contains { $0.name == member.name } }
    let lowest = first.compactMap { $0.answer?.applied }.min() ?? 0
    let verifications = verify ? try await queryReplicas(others, at: lowest, verify: true) : []
    var (replies, attempts) = (first, 0)
    var answer: ReplicasAnswer
    // Nodes report the views of their current state. While events arrive continuously, it can take
    // several attempts until all report the same index.
    repeat {
      let index = replies.compactMap { $0.answer?.applied }.min() ?? 0
      replies = try await queryReplicas(others, at: index)
      answer = ReplicasAnswer(
        index: index,
        replicas: (replies + unreachable).sorted { $0.name < $1.name }.map { reply in
          let verification = verifications.first { $0.name == reply.name }?.answer
          var replica = ReplicasAnswer.ReplicaReport(
            name: reply.name, answer: reply.answer, problem: reply.problem,
            clockAhead: reply.clockAhead, clockError: reply.clockError)
          replica.answer?.verified = verification?.verified
          replica.answer?.damage = reply.answer?.damage ?? verification?.damage
          return replica
        })
      attempts += 1
    } while awaitsOneIndex && !answer.isAtOneIndex && attempts < 8
    return answer
  }

  private struct ReplicaReply: Sendable {
    var name: String
    var answer: ReplicaAnswer?
    var problem: String?
    /// How many milliseconds its clock is ahead of this node's, and the maximum error.
    var clockAhead: Int64?
    var clockError: Int64?
  }

  private func queryReplicas(
    _ members: [MemberDirectory.Entry], at index: UInt64?, verify: Bool = false
  ) async throws -> [ReplicaReply] {
    let own = daemon.file.nodeID
    return await withTaskGroup(of: (Int, ReplicaReply).self) { group in
      for (position, member) in members.enumerated() {
        group.addTask {
          do {
            if member.id == own {
              return (
                position,
                ReplicaReply(
                  name: member.name, answer: try await replica(at: index, verifies: verify),
                  clockAhead: 0,
                  clockError: 0)
              )
            }
            let sendTime = Timestamp.now.milliseconds
            let bytes = try await daemon.client.call(
              .GET, "/v1/log/replica?verify=\(verify)" + (index.map { "&index=\($0)" } ?? ""),
              at: member.cluster, key: member.key, timeout: verify ? .seconds(120) : .seconds(2))
            let answer = try JSON.decode(ReplicaAnswer.self, bytes)
            let latency = (Timestamp.now.milliseconds - sendTime + 1) / 2
            return (
              position,
              ReplicaReply(
                name: member.name, answer: answer,
                clockAhead: answer.clock.map { $0 - sendTime - latency }, clockError: latency)
            )
          } catch {
            return (position, ReplicaReply(name: member.name, problem: "\(error)"))
          }
        }
      }
      var replies: [(Int, ReplicaReply)] = []
      for await reply in group { replies.append(reply) }
      return replies.sorted { $0.0 < $1.0 }.map(\.1)
    }
  }
}
