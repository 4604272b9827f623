import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Takes the steps of a rollout while this node leads. Its own state may be lost: the next leader
/// repeats the step that the log names, and every step is safe to repeat.
struct RolloutKeeper: Keeper {
  /// A node that reboots counts as in contact for much less than this.
  private static let requestGracePeriod = Duration.seconds(120)

  let condition: ConditionID = "rollout"
  let duty = "go on with the rollout"
  let spacing = Duration.milliseconds(250)
  let log: any ClusterLog
  /// Returns the state and what this node observes; nil unless it leads.
  let leading: @Sendable () async -> (cluster: Cluster, health: ObservedHealth)?
  let ask: @Sendable (Member, StepRequest) async throws -> StepOutcome
  /// Drains a Node for some seconds, and returns what is left to do; nil if nothing is.
  let drain: @Sendable (String) async -> String?
  /// Has a page of Secrets written again, and returns the next; nil after the last.
  let rewriteSecrets: @Sendable (String?) async throws -> String?
  let beginWithSecrets: @Sendable () async throws -> Void
  let append: @Sendable (RolloutPosition) async throws -> Void
  let clock: any ServiceClock
  var step = StepProgress(index: 0, since: .zero)
  var backoff = ControllerBackoff()

  /// How far this leader is with the current step.
  struct StepProgress {
    let index: UInt64
    var since: Instant
    var isDrained = false
    /// Whether a drain has to wait for Kubernetes's controllers.
    var mustDelayDrain = false
    var page: String?
    var outcome = StepOutcome.pending
    /// Why the last request to the node has failed; nil if it was answered.
    var requestFailure: String?
  }

  var signals: [VersionSignal] { [log.applied] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let setup = await log.cluster().setup
    backoff.observe(setup.rollout, at: clock.now)
    let isMoving = setup.rollout?.isMoving == true
    guard isMoving || setup.continuesWithSecrets, let (cluster, health) = await leading() else {
      return
    }
    pass.again(after: spacing)
    guard let rollout = cluster.setup.rollout, rollout.isMoving else {
      if cluster.setup.continuesWithSecrets { try await beginWithSecrets() }
      return
    }
    var progress =
      step.index == rollout.positionIndex
      ? step : StepProgress(index: rollout.positionIndex, since: clock.now)
    progress.mustDelayDrain = backoff.mayBeBehind(at: clock.now) && !rollout.plan.isForced
    let next = await position(after: rollout, cluster, health, &progress)
    step = progress
    if let alert = alertOfFailedRequest(rollout, cluster, health) {
      pass.suspect(alert, gracePeriod: Self.requestGracePeriod)
    }
    if let next { try await append(next) }
  }

  /// Returns nil for a node that is out of contact, as while it reboots: `status` says that itself.
  private func alertOfFailedRequest(
    _ rollout: Rollout, _ cluster: Cluster, _ health: ObservedHealth
  ) -> Alert? {
    let view = RolloutView(rollout, in: cluster, health: health)
    guard let reason = step.requestFailure, let turn = rollout.position.step, !view.skips(turn),
      let member = cluster.node(turn.node), view.isInContact(member)
    else { return nil }
    return Alert(
      condition, of: member.name,
      text: "the rollout waits, since \(member.name) does not take its turn: \(reason)",
      fix: "on \(member.name): muster doctor")
  }

  /// Works on the current step for some seconds. Returns the next position once it is due.
  private func position(
    after rollout: Rollout, _ cluster: Cluster, _ health: ObservedHealth,
    _ progress: inout StepProgress
  ) async -> RolloutPosition? {
    let view = RolloutView(rollout, in: cluster, health: health)
    let step = rollout.position.step
    switch progress.outcome {
    case .pending where step.map(view.skips) != true,
      .needsDrain where step.map(view.skips) != true:
      progress.outcome = await work(on: rollout, in: cluster, &progress)
      if progress.outcome == .done { progress.since = clock.now }
      // What was observed before the work is outdated.
      return nil
    case .failed(let reason) where !rollout.isReverting:
      return rollout.failed(
        step.map { "\(cluster.name(of: $0.node)): \(reason)" } ?? reason, in: cluster)
    default: break
    }
    // The pods of the next node need a place.
    if progress.isDrained || rollout.plan.task == .reboot, let step,
      case .known(let problems) = health.kubernetes?.nodes,
      let problem = problems[step.node], !NodeRow.isLackOfNetwork(problem),
      clock.now - progress.since < .seconds(90)
    {
      return nil
    }
    let next = rollout.advanced(in: cluster)
    return next.step.flatMap(view.obstacle) == nil ? next : nil
  }

  private func work(on rollout: Rollout, in cluster: Cluster, _ progress: inout StepProgress) async
    -> StepOutcome
  {
    guard let member = rollout.position.step.flatMap({ cluster.node($0.node) }) else {
      guard rollout.plan.rewritesSecrets, !rollout.isReverting else { return .done }
      do { progress.page = try await rewriteSecrets(progress.page) } catch {
        return Task.isCancelled ? .pending : .failed(reason: "Secrets were not written: \(error)")
      }
      return progress.page == nil ? .done : .pending
    }
    if progress.outcome == .needsDrain {
      if progress.mustDelayDrain {
        progress.since = clock.now
        return .needsDrain
      }
      if let left = await drain(member.name) {
        guard clock.now - progress.since >= RolloutPlan.drainLimit else {
          return .needsDrain
        }
        guard rollout.plan.isForced else { return .failed(reason: "it is not drained: \(left)") }
      }
      progress.isDrained = true
    }
    let request = StepRequest(index: progress.index, isDrained: progress.isDrained)
    progress.requestFailure = nil
    do { return try await ask(member, request) } catch {
      progress.requestFailure = "\(error)"
      return .pending
    }
  }
}
