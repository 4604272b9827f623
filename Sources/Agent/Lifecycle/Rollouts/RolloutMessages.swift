import Basics
import Membership
import NodeKit

/// What `muster set`, `upgrade`, `restart`, `reboot` and `rollout` say.
enum RolloutMessages {
  // MARK: Refusals and timeouts

  static let noneUnderWay = APIError("no rollout is under way; see: muster rollout", .refused)
  static let noneYet = APIError("there was no rollout yet")
  static let noPauseWhileReverting = APIError("it is being taken back; that has no pause", .refused)
  static let nodeStops = APIError(
    "this node stops or changes its role. The others go on: muster rollout", .timedOut)

  static func noLeader(to action: String) -> APIError {
    APIError("cannot \(action): no leader answers. See: muster status", .timedOut)
  }

  static func malformed(_ reason: any Error) -> APIError {
    APIError("cannot record that: \(reason)", .usage)
  }

  static func conflict(_ reason: String) -> APIError {
    APIError("nothing was changed: \(reason)", .refused)
  }

  /// Such a node is out of contact, so it counts as away.
  static let outdated = APIError(OldestPeer.problem(with: "it"), code: .version, .unreachable)

  static func refused(by member: Member, _ error: APIError, _ obstacle: RolloutRules.Obstacle)
    -> APIError
  {
    let reason = "nothing was changed, because of \(member.name): \(error.error)"
    let message =
      switch obstacle {
      case .isNeeded: "\(reason). Start or remove it, and repeat the command"
      case .needsForce: "\(reason). To leave it out, add --force"
      case .objection: error.exitCode == .failed ? advisingRepetition(reason) : reason
      }
    return APIError(message, error.exitCode)
  }

  static func releasesDiffer(_ releases: [String: String]) -> APIError {
    let found = releases.sorted { $0.key < $1.key }.map { "\($0.value) has \($0.key)" }
    return conflict("in that directory, \(joinedList(found, "and")). Put one release on all nodes")
  }

  static func podsFail(_ reason: String) -> APIError { APIError("\(reason). See: muster status") }

  static func takenBack(_ keys: [String], since reason: String) -> APIError {
    APIError("\(joinedList(keys, "and")) was taken back, since \(reason)")
  }

  static func keyNotInUse(after state: String) -> APIError {
    APIError(
      "\(state), but the key for Secrets is not in use yet. To see why, and to go on: muster "
        + "kubernetes rotate-secrets-key", .timedOut)
  }

  static func lacks(_ what: String, of version: String, in setup: KubernetesSetup) -> APIError {
    let source = setup.programs.map {
      "If its download fails, name a mirror or a directory with the files of muster version "
        + "--pins: muster upgrade \($0.release) --no-backup --from SOURCE"
    }
    let advice = (setup.missingDefaults.isEmpty ? source : nil) ?? "See: muster health"
    return APIError(
      "all nodes run muster \(version), but the cluster has not got \(what) yet. muster goes on "
        + "trying. \(advice)", .timedOut)
  }

  static func notResumed(since obstacle: String) -> APIError {
    APIError("it stays paused, since \(obstacle). See: muster status", .refused)
  }

  static func stillInstalling(_ member: Member) -> APIError {
    APIError(
      "the upgrade is paused, but \(member.name) is in the middle of its turn. Repeat the "
        + "command in a minute", .timedOut)
  }

  // MARK: Notes and results

  static let noRebootRequired = ProgressLine(unchanged: "no machine asks for a reboot")
  static let nothingToChange = ProgressLine(unchanged: "the cluster has these settings")

  static func stays(_ rollout: Rollout) -> ProgressLine {
    ProgressLine(unchanged: "\(rollout.title) is \(rollout.position.stage.rawValue)")
  }

  static func defaultValue(_ change: Setting) -> ProgressLine {
    ProgressLine(progress: "the default is \(change.key)=\(change.summary)")
  }

  static func leftOut(_ member: Member, _ error: APIError, of plan: RolloutPlan) -> String {
    let outlook =
      error.code == .version || plan.task.takesMachines ? "" : ", and catches up when it is back"
    return "note: \(member.name) is left out\(outlook): \(error.error)"
  }

  static func runByMicroK8s(_ members: [Member]) -> String {
    "note: MicroK8s runs \(joinedList(members.map(\.name), "and")); left out"
  }

  static func keepsOwn(_ key: String, _ member: Member) -> String {
    "note: \(member.name) keeps its own \(key), from args/"
  }

  static func dryRun(of plan: RolloutPlan, in cluster: Cluster, notes: [String]) -> ProgressLine {
    let changes = plan.changes.map { change in
      let old = Setting(change.key, cluster.setup[change.key] ?? "not set")
      return "\(change.key): \(old.summary) → \(change.value == nil ? "not set" : change.summary)"
    }
    var steps = Rollout(plan, at: 0).steps(in: cluster).enumerated().map { place, step in
      "  \(place + 1). \(step.title(in: cluster))"
    }
    if plan.rewritesSecrets { steps.insert("  0. write every Secret again", at: 0) }
    let ending = steps.isEmpty ? "without a restart." : "in these steps:"
    let head = "Nothing is changed. All nodes can take \(plan.title), \(ending)"
    return ProgressLine(output: (changes + notes + [head] + steps).joined(separator: "\n"))
  }

  /// Returns the last line about a rollout that stands still, or throws it if that is a failure.
  static func conclusion(of rollout: Rollout, _ state: String, isStopWanted: Bool) throws
    -> ProgressLine
  {
    let isPaused = rollout.position.stage == .paused
    let text = state + (isPaused ? "\nnext: muster rollout resume, or muster rollout abort" : "")
    guard rollout.position.stage == .finished || isStopWanted else { throw APIError(text) }
    return ProgressLine(output: "T" + text.dropFirst() + (isPaused ? "" : "."))
  }
}
