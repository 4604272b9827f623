import Basics
import Membership
import NodeKit
import Platform
import Projections

/// Reports each step of a rollout, and of the rollouts that the leader begins after it, until they
/// have ended or paused.
struct RolloutReporter {
  /// How long a step takes before the command says what it waits for.
  private static let silentWait = Duration.seconds(30)
  /// How long the leader may take to begin the next stage of a new key for Secrets.
  private static let nextStageTimeout = Duration.seconds(180)
  /// How long a new release may take to begin with its defaults, or to download its programs.
  private static let sequelTimeout = Duration.seconds(300)

  private let node: any RolloutAccess
  private let replica: any ReplicaAccess
  private let report: ProgressHandler
  /// The indexes of the rollouts whose purpose was said.
  private var introduced: Set<UInt64> = []
  /// What was said at each position.
  private var said: [UInt64: Set<String>] = [:]
  private var lastNews = Instant.zero

  init(_ node: any RolloutAccess, _ replica: any ReplicaAccess, report: @escaping ProgressHandler) {
    self.node = node
    self.replica = replica
    self.report = report
  }

  /// - Parameter isStopWanted: whether a pause or an abort is what the operator asked for.
  mutating func follow(isStopWanted: Bool) async throws {
    // Otherwise the previous rollout might be taken for this one.
    try await node.confirmedCluster(to: "follow the rollout, which goes on")
    lastNews = node.clock.now
    while !Task.isCancelled, replica.isRunning {
      let index = replica.appliedIndex
      let (cluster, health) = await replica.observed()
      guard let rollout = cluster.setup.rollout else { throw RolloutMessages.noneYet }
      let view = RolloutView(rollout, in: cluster, health: health)
      if rollout.isMoving {
        await describe(rollout, view, in: cluster)
      } else if !cluster.setup.continuesWithSecrets {
        return report(
          try RolloutMessages.conclusion(of: rollout, view.sentence, isStopWanted: isStopWanted))
      } else if node.clock.now - lastNews > Self.nextStageTimeout {
        throw RolloutMessages.keyNotInUse(after: view.sentence)
      }
      await replica.waitForEvent(after: index, timeout: .seconds(2))
    }
    throw RolloutMessages.nodeStops
  }

  /// Waits for the defaults and the pinned programs of a release that all nodes have got.
  mutating func followSequels(of version: String) async throws {
    var time = node.countdown(Self.sequelTimeout)
    var hasSaidWait = false
    while true {
      let cluster = try await node.confirmedCluster(to: "follow the upgrade, which goes on")
      switch try MachineRules.sequel(of: version, in: cluster) {
      case .complete: return report(ProgressLine(output: "All nodes run muster \(version)."))
      case .underWay:
        try await follow(isStopWanted: false)
        time = node.countdown(Self.sequelTimeout)
      case .due(let what):
        if time.hasEnded { throw RolloutMessages.lacks(what, of: version, in: cluster.setup) }
        if !hasSaidWait { report(ProgressLine(progress: "waiting: the cluster gets \(what)")) }
        hasSaidWait = true
        try await node.pause(.seconds(1))
      }
    }
  }

  private mutating func describe(_ rollout: Rollout, _ view: RolloutView, in cluster: Cluster) async
  {
    let isSlow = node.clock.now - lastNews > Self.silentWait
    if introduced.insert(rollout.index).inserted { say(rollout.plan.purpose, about: rollout) }
    say(view.progress, about: rollout)
    guard isSlow else { return }
    if let wait = view.wait { return say("waiting: \(wait)", about: rollout) }
    guard let member = rollout.position.step.flatMap({ cluster.node($0.node) }) else { return }
    for obstacle in await node.drainObstacles(of: member) {
      say("waiting: \(obstacle)", about: rollout)
    }
  }

  private mutating func say(_ text: String?, about rollout: Rollout) {
    guard let text, said[rollout.positionIndex, default: []].insert(text).inserted else { return }
    lastNews = node.clock.now
    report(ProgressLine(progress: text))
  }
}
