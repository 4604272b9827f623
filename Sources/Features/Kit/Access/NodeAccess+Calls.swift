// The ways from one node to another, and to the log.

import Basics
package import Membership
package import NodeKit
import Platform

extension NodeAccess {
  /// How long a control-plane node holds a long poll.
  package var longestPoll: Duration { .seconds(25) }

  package var directory: DataDirectory { settings.dataDirectory }

  /// Calls another node, at the address that `--peer` gives if there is one.
  package func call<Answer>(
    _ route: Route<some Any, Answer>, at node: NodeAddress, timeout: Duration
  ) async throws -> Answer {
    try await caller.call(route, at: node.preferring(settings.peers), timeout: timeout)
  }

  /// Calls a member that may be this node.
  /// - Parameter local: does what the route's handler does.
  package func call<Answer>(
    _ route: Route<some Any, Answer>, at member: Member, timeout: Duration,
    local: () async throws -> Answer
  ) async throws -> Answer {
    if member.id == file.nodeID { return try await local() }
    return try await call(route, at: NodeAddress(member), timeout: timeout)
  }

  /// Asks any control-plane node, which is this one unless it is a worker.
  package func askControlPlane<Answer>(
    _ route: Route<some Any, Answer>, timeout: Duration = .seconds(5),
    local: () async throws -> Answer
  ) async throws -> Answer {
    guard let worker else { return try await local() }
    return try await worker.ask(route, timeout: timeout)
  }

  /// Waits at any control-plane node for news; nil if none come for a while.
  package func longPoll<News>(_ route: Route<Nothing, News?>, local: () async throws -> News?)
    async throws -> News?
  {
    guard let worker else { return try await local() }
    do {
      // The node that it waits for may be the one that has died.
      return try await worker.listChanges.interrupting {
        try await worker.ask(route, timeout: longestPoll + .seconds(5))
      }
    } catch is CancellationError {
      return nil
    }
  }

  /// Returns this control-plane node, and a state that a leader has confirmed.
  package func confirmed(to action: String) async throws -> (
    node: any ControlPlaneAccess, cluster: Cluster
  ) {
    let node = try controlPlane(action)
    return (node, try await node.confirmedCluster(to: action))
  }

  /// Appends an event without a reason.
  package func append(_ event: SetupEvent, actor: String) async throws {
    try await append(event, actor: actor, reason: "")
  }

  /// Follows the log for a command, until what it has begun there has an outcome.
  /// - Parameter activity: what the command says that it waits for, after a minute.
  package func follow<Outcome>(
    _ node: any ControlPlaneAccess, while activity: String, _ report: ProgressHandler,
    until outcome: (Cluster) async throws -> Outcome?
  ) async throws -> Outcome {
    var notice: Deadline? = Deadline(after: .seconds(60))
    // An error means that this is no control-plane node any more.
    while !Task.isCancelled, (try? controlPlane("follow the log")) === node {
      let cluster = await node.cluster()
      if let outcome = try await outcome(cluster) { return outcome }
      if notice?.hasPassed == true {
        notice = nil
        report(
          ProgressLine(
            progress: "waiting: \(activity). For what may be in the way, see: muster status"))
      }
      await node.applied.wait(above: cluster.lastIndex, timeout: .seconds(2))
    }
    throw Failure("this node stops or changes its role. The others go on: muster status", .timedOut)
  }
}
