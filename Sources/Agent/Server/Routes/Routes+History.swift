// Routes for the history commands: how far the log is applied, digests of the state, and whether
// all replicas have the same history. The commands read the events themselves from the disk.

import Basics
import EventLog
import FeatureKit
import Membership
import NIOPosix
import NodeKit
import Platform
import Replay

extension Routes {
  var history: [ServedRoute] {
    [
      serve(API.events) { call in
        try EventStream(node: agent.controlPlane("read events"), query: call.query) {
          try call.check()
        }.response()
      },
      answer(API.log) { call in
        let node = try agent.controlPlane("read the log")
        if let after = try call.query.number(.after) {
          await node.applied.wait(
            above: after, timeout: .seconds(min(try call.query.number(.wait) ?? 0, 60)))
          try call.check()
        }
        return LogPosition(
          cluster: node.memberDirectory.cluster.description, name: agent.settings.name,
          applied: node.appliedIndex)
      },
      answer(API.digests) { _ in try await digests() },
      answer(API.replica) {
        try await replica(at: $0.query.number(.index), verifies: $0.query.flag(.verify))
      },
      answer(API.replicas) { try await replicas(verify: $0.query.flag(.verify)) },
    ]
  }

  /// Returns the digests of the current state.
  private func digests() async throws -> DigestsAnswer {
    let node = try agent.controlPlane("read the log")
    let cluster = await node.cluster()
    return await withTaskExecutorPreference(globalConcurrentExecutor) {
      DigestsAnswer(StateDigests(cluster))
    }
  }

  /// Returns this node's part of the comparison.
  /// - Parameter verifies: lets another process verify every hash of the log.
  private func replica(at index: UInt64?, verifies: Bool) async throws -> ReplicaAnswer {
    let node = try agent.controlPlane("read the log")
    let applied = node.appliedState.appliedIndex
    let digests = try await digests()
    let requestedIndex = index ?? applied
    // If the space cannot be read, the answer leaves it out and still reports the hashes.
    let space = try? node.log.space()
    let path = node.log.directory
    let examination =
      verifies
      ? try await NIOThreadPool.singleton.runIfActive {
        try LogExamination.run(path, isWhole: true)
      } : nil
    var hash = ChainHash?.none
    var damage = examination?.damage
    do throws(LogError) {
      if requestedIndex <= applied { hash = try node.log.chainHash(at: requestedIndex) }
    } catch {
      damage = damage ?? error.text
    }
    var answer = ReplicaAnswer(
      name: agent.settings.name, applied: applied, hash: hash?.description,
      digests: digests, version: Version.program, clock: Timestamp.now.milliseconds,
      fill: space?.fill, diskFree: space?.diskFree, polls: node.appliedState.polls,
      verified: examination?.intactThrough, damage: damage, alerts: agent.board.alerts)
    answer.fenceHook = FenceHook.state(in: agent.directory, of: agent.settings.name)
    return answer
  }

  /// Compares all replicas at the lowest index that each answering node has applied.
  /// - Parameters:
  ///   - verify: lets each node verify every hash of its log.
  ///   - awaitsOneIndex: asks again until the digests of all nodes are of one index.
  func replicas(verify: Bool = false, awaitsOneIndex: Bool = true) async throws -> ReplicasAnswer {
    let node = try agent.controlPlane("compare replicas")
    let members = node.appliedState.directory.controlPlane.sorted { $0.name < $1.name }
    let first = await queryReplicas(members, at: nil)
    // Nodes that did not answer are not asked again.
    let unreachable = first.filter { $0.answer == nil }
    let others = members.filter { member in !unreachable.contains { $0.name == member.name } }
    let lowest = first.compactMap { $0.answer?.applied }.min() ?? 0
    let verifications = verify ? await queryReplicas(others, at: lowest, verify: true) : []
    var replies = first
    var attempts = 0
    var answer: ReplicasAnswer
    // Nodes report the views of their current state. While events arrive continuously, it can take
    // several attempts until all report the same index.
    repeat {
      let index = replies.compactMap { $0.answer?.applied }.min() ?? 0
      replies = await queryReplicas(others, at: index)
      answer = ReplicasAnswer(
        index: index,
        replicas: (replies + unreachable).sorted { $0.name < $1.name }.map { reply in
          let verification = verifications.first { $0.name == reply.name }?.answer
          var replica = reply
          replica.answer?.verified = verification?.verified
          replica.answer?.damage = reply.answer?.damage ?? verification?.damage
          return replica
        })
      attempts += 1
    } while awaitsOneIndex && !answer.isAtOneIndex && attempts < 8
    return answer
  }

  private typealias ReplicaReply = ReplicasAnswer.ReplicaReport

  private func queryReplicas(
    _ members: [MemberDirectory.Entry], at index: UInt64?, verify: Bool = false
  ) async -> [ReplicaReply] {
    let own = agent.file.nodeID
    let route = API.replica.with(.verify, verify).with(.index, index)
    @Sendable func reply(of member: MemberDirectory.Entry) async throws -> ReplicaReply {
      if member.id == own {
        let answer = try await replica(at: index, verifies: verify)
        return ReplicaReply(name: member.name, answer: answer, clockAhead: 0, clockError: 0)
      }
      let sendTime = Timestamp.now
      let answer = try await agent.client.call(
        route, at: NodeAddress(member), timeout: .seconds(verify ? 120 : 2))
      let latency = Duration.milliseconds(((Timestamp.now - sendTime).wholeMilliseconds + 1) / 2)
      let clockAhead = answer.clock.map { Timestamp(milliseconds: $0) - sendTime - latency }
      return ReplicaReply(
        name: member.name, answer: answer,
        clockAhead: clockAhead?.wholeMilliseconds, clockError: latency.wholeMilliseconds)
    }
    return await withTaskGroup(of: ReplicaReply.self) { group in
      for member in members {
        group.addTask {
          do { return try await reply(of: member) } catch {
            return ReplicaReply(name: member.name, problem: "\(error)")
          }
        }
      }
      return await group.reduce(into: []) { $0.append($1) }
    }
  }
}
