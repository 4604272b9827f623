import KubernetesObjects
import Membership
import Projections
import Replication

/// Moves traffic and pods off the machines that the log has as down, as Kubernetes's own
/// controllers would much later. It also runs the fence hook, and records which machines are back.
package struct FailoverController: Controller {
  /// Signs of life cause no pass, so the leader looks at them this often during an outage.
  private static let lookInterval = Duration.milliseconds(250)
  private static let hookInterval = Duration.seconds(30)

  package let name: String = "failover"
  /// When this node learnt of each outage, by its index.
  private var beginnings: [UInt64: Duration] = [:]

  package init() {}

  package mutating func plan(_ pass: inout ControllerPass) {
    let outages = pass.cluster.setup.failover.outages.sorted { $0.key < $1.key }
    let known = exchange(&beginnings, with: [:])
    for (id, outage) in outages {
      guard let member = pass.cluster.node(id) else { continue }
      let beginning = known[outage.index] ?? pass.now
      beginnings[outage.index] = beginning
      let isInGrace = !pass.hasPassed(beginning + OutageWatch.grace)
      if let fence = outage.fence {
        planFenced(member, fence: fence, isInGrace: isInGrace, &pass)
      } else {
        planDown(member, outage, isInGrace: isInGrace, &pass)
      }
      warnOfVolumes(on: member, &pass)
      if pass.situation.isLeading { pass.wake(at: pass.now + Self.lookInterval) }
    }
    liftFences(&pass)
  }

  /// A machine that may still run.
  private func planDown(
    _ member: Member, _ outage: Outage, isInGrace: Bool, _ pass: inout ControllerPass
  ) {
    let isAlive = pass.situation.signs.isAlive(member.id, at: pass.now)
    if isAlive { recordReturn(of: member, fence: 0, &pass) }
    guard pass.cluster.setup.failsOver, let pods = pass.list(Pod.on(node: member.name)) else {
      return
    }
    let diverts = !isAlive && !OutageWatch.mayBeAway(member.id, in: pass.cluster)
    let replaces = diverts && !isInGrace
    askForFence(of: member, outage, pods, runsHook: replaces, &pass)
    guard diverts else { return }
    if let node = pass.list(Node.all)?[member.name] { markUnreachable(node, &pass) }
    divertTraffic(from: pods, on: member, isInGrace: isInGrace, &pass)
    for pod in pods where replaces && pod.isReplaceable {
      pass.change("delete the pod \(pod.fullName) on \(member.name)", .write(.delete, pod))
    }
  }

  /// A machine that is known to be off.
  private func planFenced(
    _ member: Member, fence: UInt64, isInGrace: Bool, _ pass: inout ControllerPass
  ) {
    guard let nodes = pass.list(Node.all), let pods = pass.list(Pod.on(node: member.name)) else {
      return
    }
    var isTainted = true
    var isTaintFailing = false
    if let node = nodes[member.name] {
      // An operator's own taint of that kind gives way, so that muster knows when to remove it.
      let failure = pass.update(node, to: "fence the Node \(member.name)") { $0.add(.outOfService) }
      isTainted = node.has(.outOfService)
      isTaintFailing = failure != nil
      markUnreachable(node, &pass)
    }
    divertTraffic(from: pods, on: member, isInGrace: isInGrace, &pass)

    // The taint comes first if it can, or the new pods might be given the same node.
    let doomed = pods.filter(\.awaitsDeletion)
    for pod in doomed where isTainted || isTaintFailing {
      pass.change(
        "delete the pod \(pod.fullName) on \(member.name) by force", .write(.deleteByForce, pod))
    }
    if isTainted, doomed.isEmpty, pass.situation.signs.isAlive(member.id, at: pass.now) {
      recordReturn(of: member, fence: fence, &pass)
    }
  }

  private func recordReturn(of member: Member, fence: UInt64, _ pass: inout ControllerPass) {
    pass.change(
      "record that \(member.name) is back", .record(.failover(.up(member.id, fence: fence))))
  }

  private func liftFences(_ pass: inout ControllerPass) {
    guard let nodes = pass.list(Node.all) else { return }
    let outages = pass.cluster.setup.failover.outages
    for node in nodes where node.has(.outOfService) {
      let outage = pass.cluster.node(named: node.fullName).flatMap { outages[$0.id] }
      guard outage?.fence == nil else { continue }
      pass.update(node, to: "end the fence of the Node \(node.fullName)") {
        $0.remove(.outOfService)
      }
    }
  }

  // MARK: Traffic

  /// The condition comes first, since Kubernetes removes that taint from a Node that is Ready.
  private func markUnreachable(_ node: Node, _ pass: inout ControllerPass) {
    guard node.status.conditions.ready?.status != "Unknown" else {
      pass.update(node, to: "taint the Node \(node.fullName)") { $0.add(.unreachable) }
      return
    }
    let time = pass.situation.wallTime.rfc3339
    pass.updateStatus(of: node, to: "mark the Node \(node.fullName) as down") {
      $0.status.conditions.setReady(
        "Unknown", reason: "NodeStatusUnknown", message: "muster found the machine down", at: time)
    }
  }

  private func divertTraffic(
    from pods: ObjectList<Pod>, on member: Member, isInGrace: Bool, _ pass: inout ControllerPass
  ) {
    let ready = pods.filter(\.isReady)
    for pod in ready {
      let time = pass.situation.wallTime.rfc3339
      pass.updateStatus(of: pod, to: "mark the pod \(pod.fullName) as not ready") {
        $0.status.conditions.setReady("False", reason: "NodeDown", at: time)
      }
    }
    // Kubernetes's controller of EndpointSlices does the rest, but may have run on that machine.
    guard pass.situation.isLeading, isInGrace || !ready.isEmpty,
      let slices = pass.list(EndpointSlice.allOfPods)
    else { return }
    for slice in slices {
      pass.update(slice, to: "take \(member.name) out of the EndpointSlice \(slice.fullName)") {
        for (place, endpoint) in slice.endpoints.enumerated()
        where endpoint.nodeName == member.name && endpoint.conditions["serving"] != false {
          $0.endpoints[place].conditions["ready"] = false
          $0.endpoints[place].conditions["serving"] = false
        }
      }
    }
  }

  // MARK: What needs the operator

  /// Names the pods that wait for a fence, and has the hook switch their machine off.
  private func askForFence(
    of member: Member, _ outage: Outage, _ pods: ObjectList<Pod>, runsHook: Bool,
    _ pass: inout ControllerPass
  ) {
    // A fence does not help a pod whose data is only on that machine.
    guard let local = pass.list(PersistentVolume.allManaged)?.claims(on: member.name) else {
      return
    }
    let waiting = pods.filter { $0.waitsForFence && !$0.claims.contains(where: local.contains) }
    guard !waiting.isEmpty else { return }

    var text = shortList(waiting.map(\.fullName))
    text += " cannot run elsewhere until \(member.name) is known to be off"
    if runsHook {
      let errand = Errand.switchOff(member.id, outage: outage.index)
      switch pass.ask("switch \(member.name) off", errand, every: Self.hookInterval)?.result {
      case .switchedOff:
        let event = FailoverEvent.fenced(member.id, outage: outage.index)
        pass.change("record that \(member.name) is off", .record(.failover(event)))
      case .notSwitchedOff(let problem?): text += " (\(problem))"
      default: break
      }
    }
    let command = "muster fence \(member.name)"
    pass.alerts.append(
      Alert(kind: Alert.failover, text: "\(text). If it is: \(command)", fix: command))
  }

  private func warnOfVolumes(on member: Member, _ pass: inout ControllerPass) {
    guard let local = pass.list(PersistentVolume.allManaged)?.claims(on: member.name),
      !local.isEmpty
    else { return }
    let text = "\(member.name) is down, and has the only copy of the data of \(shortList(local))"
    pass.alerts.append(Alert(kind: Alert.failover, text: text, fix: "bring \(member.name) back"))
  }
}
