import Basics
import Membership
import Projections

/// What `FailoverController` does about one outage of one machine.
struct OutageHandler: Sendable {
  private static let nodeMessage = "muster found the machine down"
  private static let hookInterval = Duration.seconds(30)
  /// How long a machine may take to boot, unless its claims name another time.
  private static let bootTime = Duration.seconds(300)
  /// The time between two rounds of deletions, without and with a fence.
  private static let replacementInterval = Duration.seconds(10)
  private static let fenceInterval = Duration.seconds(1)
  /// How long Kubernetes may take to evict the pods of a fenced machine. It may have run there.
  private static let evictionTimeout = Duration.seconds(10)

  private let member: Member
  /// When this node learned of the outage.
  private let start: Instant
  private var graceEnd: Instant { start + OutageJudge.grace }
  /// Whether neither a pod nor an EndpointSlice leads to the machine any more.
  private var isDiverted = false
  /// The last round of deletions, with the uids of its pods.
  private var round: (start: Instant, pods: Set<String>)?
  private var evictionDeadline: Instant?
  /// The UIDs of the pods that the machine had when it came back. It has never run later ones.
  private var podsAtReturn: Set<String>?

  init(to member: Member, at now: Instant) {
    self.member = member
    start = now
  }

  mutating func plan(_ outage: Outage, _ pass: inout ControllerPass) {
    let restores = pass.restores(on: member)
    if let fence = outage.fence {
      planFenced(fence, &pass)
    } else {
      planDown(outage, restores, &pass)
    }
    warnOfVolumes(restores, &pass)
  }

  /// A machine that may still run.
  private mutating func planDown(
    _ outage: Outage, _ restores: [AutomaticRestore], _ pass: inout ControllerPass
  ) {
    // Its pods without such volumes still serve, so only a restore is worth its power.
    if pass.situation.signs.deadDisks.contains(member.id) {
      let mayRunHook = pass.hasPassed(graceEnd) && pass.keepsQuorum(without: member)
      return askForFence(outage, [], restores, mayRunHook: mayRunHook, &pass)
    }
    let isAlive = pass.works(member)
    if isAlive { recordReturn(fence: 0, &pass) }
    guard pass.cluster.setup.failsOver, let pods = pass.list(Pod.on(node: member.name)) else {
      return
    }
    let diverts = !isAlive && !OutageJudge.mayBeAway(member.id, in: pass.cluster)
    let replaces = diverts && pass.hasPassed(graceEnd)
    var staying = sorted(pods, &pass)
    if replaces { staying?.holdForWebhooks(&pass) }
    let isExcused = pass.cluster.excusesAbsence(
      of: member.id, since: outage.since, at: pass.situation.wallTime)
    let mayRunHook = replaces && !isExcused && hasHadTimeToBoot(restores, &pass)
    askForFence(outage, staying?[.waitsForFence] ?? [], restores, mayRunHook: mayRunHook, &pass)
    if diverts, let alert = staying?.alert { pass.alerts.append(alert) }
    guard diverts, let nodes = pass.list(Node.all) else { return }
    // The taint comes first if it can, or the new pods might be given the same node.
    var awaitsTaint = false
    if let node = nodes[member.name] {
      let failure = pass.markUnreachable(node, because: Self.nodeMessage)
      awaitsTaint = !node.has(.unreachable) && failure == nil
    }
    divertTraffic(from: pods, &pass)
    guard replaces, !awaitsTaint else { return }
    for pod in paced(staying?[.isReplaced] ?? [], by: Self.replacementInterval, &pass) {
      pass.change("delete the pod \(pod.fullName) on \(member.name)", .write(.delete, pod))
    }
  }

  /// Leaves out the pods with claims while the volumes are not known.
  private func sorted(_ pods: ObjectList<Pod>, _ pass: inout ControllerPass) -> StayingPods? {
    var known = Array(pods)
    if pass.placement(for: known) == nil { known.removeAll { !$0.claims.isEmpty } }
    return pass.placement(for: known).map { StayingPods(known, on: member.name, $0) }
  }

  /// A machine that is known to be off.
  private mutating func planFenced(_ fence: UInt64, _ pass: inout ControllerPass) {
    let query = Pod.on(node: member.name)
    guard let nodes = pass.list(Node.all), let pods = pass.list(query) else { return }
    var isTainted = true
    var isTaintFailing = false
    let hasDeadDisk = pass.situation.signs.deadDisks.contains(member.id)
    if let node = nodes[member.name] {
      // An operator's own taint of that kind gives way, so that muster knows when to remove it.
      let failure = pass.update(node, to: "fence the Node \(member.name)") { $0.add(.outOfService) }
      isTainted = node.has(.outOfService)
      isTaintFailing = failure != nil
      if !hasDeadDisk { pass.markUnreachable(node, because: Self.nodeMessage) }
    }
    // That machine still runs. The taint evicts its pods, and its kubelet reports their end.
    guard !hasDeadDisk else { return }
    divertTraffic(from: pods, &pass)
    guard isTainted || isTaintFailing else { return }
    let due = evicted(pods.filter(\.awaitsDeletion), &pass)
    for pod in paced(due, by: Self.fenceInterval, &pass) {
      pass.change(
        "delete the pod \(pod.fullName) on \(member.name) by force", .write(.deleteByForce, pod))
    }

    // The watch above may lack a pod that came just before the taint.
    guard isTainted, pass.works(member),
      let left = pass.list(query.anew(for: fence))
    else { return }
    let waiting = Set(left.filter(\.awaitsDeletion).map(\.metadata.uid))
    let first = podsAtReturn ?? waiting
    podsAtReturn = first
    guard first.isDisjoint(with: waiting) else { return }
    recordReturn(fence: fence, &pass)
  }

  /// Leaves out the pods that Kubernetes is about to evict because of the taint. It deletes them by
  /// name, so if one were gone by then, it would hit a StatefulSet's next pod.
  private mutating func evicted(_ pods: [Pod], _ pass: inout ControllerPass) -> [Pod] {
    let deadline = evictionDeadline ?? pass.now + Self.evictionTimeout
    evictionDeadline = deadline
    return pass.hasPassed(deadline) ? pods : pods.filter(\.metadata.isEnding)
  }

  /// Returns the pods that may be deleted now. One that is tied to the node is replaced there at
  /// once, and its replacement has to wait for the next round.
  private mutating func paced(_ pods: [Pod], by interval: Duration, _ pass: inout ControllerPass)
    -> [Pod]
  {
    guard !pods.isEmpty else { return [] }
    if let round, !pass.hasPassed(round.start + interval) {
      return pods.filter { round.pods.contains($0.metadata.uid) }
    }
    round = (pass.now, Set(pods.map(\.metadata.uid)))
    return pods
  }

  private func recordReturn(fence: UInt64, _ pass: inout ControllerPass) {
    pass.change(
      "record that \(member.name) is back", .record(.failover(.up(member.id, fence: fence))))
  }

  // MARK: Traffic

  private mutating func divertTraffic(from pods: ObjectList<Pod>, _ pass: inout ControllerPass) {
    let ready = pods.filter(\.isReady)
    pass.markUnready(ready, reason: "NodeDown")
    // Kubernetes's controller of EndpointSlices does the rest, but may have run on that machine.
    isDiverted = isDiverted && ready.isEmpty
    guard pass.situation.isLeading, !isDiverted || pass.now < graceEnd,
      let slices = pass.list(EndpointSlice.allOfPods)
    else { return }
    isDiverted = pass.withdrawEndpoints(on: member.name, from: slices) && ready.isEmpty
  }

  // MARK: What needs the operator

  /// That time does not run without a quorum: machines that lost their power together come back one
  /// after the other.
  private func hasBeenDown(for time: Duration, _ pass: inout ControllerPass) -> Bool {
    pass.hasPassed(start + max(.zero, time - OutageJudge.downAfter))
  }

  /// Nothing switches a machine on again that the hook has cut while it booted. So it gets the
  /// longest time that one of its volumes asks for, but no more than a reboot may take.
  private func hasHadTimeToBoot(_ restores: [AutomaticRestore], _ pass: inout ControllerPass)
    -> Bool
  {
    guard let volumes = pass.list(PersistentVolume.allManaged) else { return false }
    let times = volumes.claims(on: member.name).map { claim in
      restores.first { $0.isComing && $0.claims.contains(claim) }?.delay ?? Self.bootTime
    }
    return hasBeenDown(for: min(times.max() ?? Self.bootTime, Trouble.absenceLimit), &pass)
  }

  /// Names the pods and claims that wait for a fence, and has the hook switch their machine off.
  private func askForFence(
    _ outage: Outage, _ pods: [Pod], _ restores: [AutomaticRestore], mayRunHook: Bool,
    _ pass: inout ControllerPass
  ) {
    let claims = restores.filter(\.isComing).flatMap(\.claims)
    var waiting: [String] = []
    if !pods.isEmpty { waiting.append("\(shortList(pods.map(\.fullName))) cannot run elsewhere") }
    if !claims.isEmpty { waiting.append("muster does not restore \(shortList(claims)) elsewhere") }
    guard !waiting.isEmpty else { return }

    var text = waiting.joined(separator: ", and ") + " until \(member.name) is known to be off"
    var command = "muster fence \(member.name)"
    let isOverdue = restores.contains { $0.step == .fence && hasBeenDown(for: $0.delay, &pass) }
    let endangered = podsWithData(&pass)
    if let endangered, !endangered.isEmpty {
      let names = shortList(endangered.map(\.fullName))
      text += " (a fence also starts \(names) elsewhere, without the data in its hostPath)"
      command += " --force"
    } else if mayRunHook, endangered != nil, !pods.isEmpty || isOverdue {
      if let problem = runHook(outage, &pass) { text += " (\(problem))" }
    }
    pass.alerts.append(
      Alert(.fence, of: member.name, text: "\(text). If it is: \(command)", fix: command))
  }

  /// Returns the pods that a fence would start without their data; nil while that is not known.
  private func podsWithData(_ pass: inout ControllerPass) -> [Pod]? {
    guard let pods = pass.list(Pod.on(node: member.name)) else { return nil }
    return pass.placement(for: pods).map { pods.filter($0.leavesDataBehind) }
  }

  /// - Returns: why the hook has not switched the machine off, if it has said so.
  private func runHook(_ outage: Outage, _ pass: inout ControllerPass) -> String? {
    let errand = FailoverErrand.switchOff(member.id, outage: outage.index)
    switch pass.ask("switch \(member.name) off", errand, every: Self.hookInterval)?.result {
    case .switchedOff:
      let event = FailoverEvent.fenced(member.id, outage: outage.index)
      pass.change("record that \(member.name) is off", .record(.failover(event)))
      return nil
    case .notSwitchedOff(let problem): return problem
    case nil: return nil
    }
  }

  private func warnOfVolumes(_ restores: [AutomaticRestore], _ pass: inout ControllerPass) {
    guard let volumes = pass.list(PersistentVolume.allManaged),
      case let local = volumes.claims(on: member.name), !local.isEmpty
    else { return }
    var text = "\(member.name) is down, and has the only copy of the data of \(shortList(local))"
    var coming: Set<String> = []
    for restore in restores {
      if case .hold(let obstacle) = restore.step {
        text += ". muster does not restore \(shortList(restore.claims)) by itself, since "
        text += obstacle.reason
      } else {
        coming.formUnion(restore.claims)
      }
    }
    let isOff = Member.isGone(member.name, in: pass.cluster)
    let left = volumes.filter {
      $0.node == member.name && !$0.isReleased && !coming.contains($0.claim)
    }
    var fix = "bring \(member.name) back"
    if let command = left.commandToRestore(in: pass.cluster, claims: nil) {
      let first = pass.cluster.setup.failsOver ? "fence" : "remove-node"
      fix += "; if it is gone for good, "
      fix += isOff ? "" : "run muster \(first) \(member.name), and "
      fix += "go back to the backup: \(command)"
    } else if isOff, !coming.isEmpty {
      fix = "wait while muster restores \(shortList(coming.sorted())); see: muster volume list"
    }
    pass.alerts.append(
      Alert(.volumeReach, of: member.name, text: escapedForDisplay(text), fix: fix))
  }
}
