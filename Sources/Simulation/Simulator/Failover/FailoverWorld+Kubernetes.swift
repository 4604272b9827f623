// The agent's `FailoverController`, against a model of Kubernetes with a StatefulSet, and a
// Deployment whose volume takes one writer.

import Basics
import Membership
import Raft
import Replication
import Rules

extension FailoverWorld {
  /// The pods that must never run twice, with their owners.
  private static let singlePods = [
    (name: "db-0", owner: "StatefulSet"), (name: "db-1", owner: "StatefulSet"),
    (name: "files", owner: "ReplicaSet"),
  ]

  // MARK: The controller

  /// Takes the steps of `ControllerLoop`.
  func reconcile(_ machine: Machine) {
    func again() { on(machine, after: .milliseconds(500)) { self.reconcile(machine) } }
    guard machine.leadsUntil > now else { return again() }
    var objects = kubernetes.objects
    for (id, outage) in state.outages {
      let pods = Pod.on(node: cluster.name(of: id))
      if let fence = outage.fence { objects[pods.anew(for: fence)] = objects[pods] }
    }
    pass(on: machine, objects, cluster, isConfirmed: false)
    guard machine.failover.needsConfirmation else { return again() }
    on(machine) {
      if self.reachesLeader(machine) {
        self.pass(on: machine, objects, self.cluster, isConfirmed: true)
      }
      again()
    }
  }

  private func pass(
    on machine: Machine, _ objects: CachedObjects, _ cluster: Cluster, isConfirmed: Bool
  ) {
    let situation = Situation(
      cluster: cluster, objects: objects, isLeading: machine.leadsUntil > now, signs: machine.signs,
      now: time(of: machine), wallTime: Timestamp(milliseconds: 0))
    for change in machine.failover.pass(in: situation, isConfirmed: isConfirmed) {
      on(machine) {
        var outcome = ChangeOutcome.written(.done)
        for step in change.steps where outcome.hasTakenEffect {
          outcome = self.take(step, on: machine)
        }
        machine.failover.finish(change, with: outcome, at: self.time(of: machine))
      }
    }
  }

  private func take(_ step: PlannedChange.Step, on machine: Machine) -> ChangeOutcome {
    switch step {
    case .write(let write):
      guard reachesLeader(machine) else { return .failed(.unanswered) }
      guard hasFaults, dice.chance(percent: 20) else { return .written(apply(write)) }
      // The request is lost, or arrives long after its sender has given up.
      if dice.chance(percent: 50) { after(dice.below(60 * second)) { _ = self.apply(write) } }
      return .failed(.unanswered)
    case .record(.failover(let event)):
      record(event, by: machine)
      return .written(.done)
    case .errand(let errand as FailoverErrand):
      return .answered(answer(errand))
    case .record, .errand:
      fail("the simulator cannot take the step \(step)")
      return .failed(.unanswered)
    }
  }

  private func answer(_ errand: FailoverErrand) -> FailoverErrand.Answer {
    switch errand {
    case .switchOff(let id, _):
      guard hasFaults, dice.chance(percent: 70), let victim = machines.first(where: { $0.id == id })
      else { return .notSwitchedOff(problem: "it failed") }
      switchOff(victim, for: dice.spread(second, 30 * second))
      return .switchedOff
    }
  }

  private func apply(_ write: ObjectWrite) -> WriteOutcome {
    guard kubernetes.isCurrent(write.object) || bug == .writesHaveNoPrecondition else {
      return .outdated
    }
    let name = write.object.fullName
    switch write.verb {
    case .update, .updateStatus:
      let wasFenced = kubernetes.nodes[name]?.has(.outOfService) == true
      kubernetes.store(write.object)
      if !wasFenced, kubernetes.nodes[name]?.has(.outOfService) == true { requireFence(of: name) }
    case .deleteByForce: kubernetes.deletePod(named: name)
    default: fail("\(name) got the request \(write.verb)")
    }
    return .done
  }

  // MARK: Kubernetes

  /// Does what kubelets, the scheduler and the controllers of Nodes and StatefulSets do.
  func runKubernetes() {
    guard let leader, hasMajority(leader) else { return }
    let pods = Array(kubernetes.pods)
    for machine in machines {
      let name = cluster.name(of: machine.id)
      guard var node = kubernetes.nodes[name] else { continue }
      // A kubelet reaches the API servers through its agent.
      if machine.hasKubelet, isRunning(machine), connects(machine, leader) {
        machine.lastReport = now
        machine.pods = pods.filter { $0.spec.nodeName == name }.map(\.fullName)
        guard !node.isReady else { continue }
        node.status.conditions.setReady("True", reason: "KubeletReady", at: "")
        node.remove(.unreachable)
        kubernetes.store(node)
      } else if node.isReady, now - machine.lastReport >= SimulatedKubernetes.nodeGrace {
        node.status.conditions.setReady("Unknown", reason: "NodeStatusUnknown", at: "")
        kubernetes.store(node)
      }
    }
    pods.forEach(evictIfFenced)
    for (name, owner) in Self.singlePods {
      let fullName = "default/" + name
      if machines.count(where: { $0.pods.contains(fullName) }) > 1 { fail("\(name) runs twice") }
      if kubernetes.pods[fullName] == nil { schedule(name, of: owner) }
    }
  }

  private func evictIfFenced(_ pod: Pod) {
    let node = kubernetes.nodes[pod.spec.nodeName]
    guard node?.has(.outOfService) == true, !pod.metadata.isEnding else { return }
    var evicted = pod
    evicted.metadata.deletionTimestamp = ""
    kubernetes.store(evicted)
  }

  private func schedule(_ name: String, of owner: String) {
    let fit = kubernetes.nodes.filter { $0.isReady && $0.spec.taints.isEmpty }
    guard let node = dice.pick(fit) else { return }
    var pod = Pod(named: name, in: "default")
    pod.metadata.ownerReferences = [.init(kind: owner)]
    if owner == "ReplicaSet" { pod.spec.mount(claim: SimulatedKubernetes.claim) }
    pod.spec.nodeName = node.fullName
    kubernetes.store(pod)
  }
}
