import Membership
import Projections
import Raft
import Replication

/// An operator who types only what `muster recover` prints, until the cluster takes writes.
struct AdvisedOperator {
  private let phase: LastingFaultPhase
  private var world: World { phase.world }
  private var objects: DatastoreWorld { phase.objects }

  /// What became of one piece of advice.
  private enum Outcome {
    case followed
    /// It names another node on which to ask.
    case askOn(SimulatedNode)
    /// It is to restore a backup, which `Disasters` plays.
    case restore
  }

  init(in phase: LastingFaultPhase) { self.phase = phase }

  func followAdvice() {
    var restarted: [NodeID] = []
    var said: [String] = []
    var next: SimulatedNode?
    // A broken node takes two pieces of advice: a restart, and then giving up its disk.
    for _ in 0..<8 + 2 * phase.members.count {
      if next == nil, phase.takesWrites() { return }
      guard world.violation == nil, let node = next.take() ?? objects.dice.pick(phase.members)
      else { return }
      // A recovery copies the files of a node that has stopped writing.
      world.run(for: 5 * second) { _ in node.host.writing.isEmpty }
      guard let (plan, tail) = Disasters(world: world).planRecovery(on: node) else { continue }
      let guide = guide(on: node, plan)
      objects.count("pieces of advice")
      said.append("\(node.name): \(guide.found): \(guide.command ?? "nothing")")
      world.writeTrace(
        "recover on \(node.name):\n\(guide.foundText)\(guide.lostText)\(guide.nextText)")
      switch follow(guide, on: node, plan, after: tail, restarted: &restarted) {
      case .followed: break
      case .askOn(let other): next = other
      case .restore: return requireNoSurvivor()
      }
    }
    fail("no write succeeds after:\n  \(said.joined(separator: "\n  "))\n  \(objects.states)")
  }

  private func fail(_ text: String) {
    if world.violation == nil { world.violation = Violation(.advice, text) }
  }

  private func guide(on node: SimulatedNode, _ plan: RecoveryPlan) -> RecoveryGuide {
    var facts = RecoveryFacts(name: node.name, path: "/data")
    facts.agent = .running
    facts.survey = plan.survey
    if plan.finding == .works, objects.nodes[node.index].replica?.leader == nil {
      facts.objects = .failed("it has no leader")
    }
    return RecoveryGuide(facts)
  }

  private func follow(
    _ guide: RecoveryGuide, on node: SimulatedNode, _ plan: RecoveryPlan, after tail: Cluster,
    restarted: inout [NodeID]
  ) -> Outcome {
    let named = phase.members.first { $0.name == guide.place }
    switch guide.command {
    case "systemctl restart muster":
      let target = named ?? node
      guard restarted.contains(target.id) else {
        restarted.append(target.id)
        world.kill(target)
        world.restart(target)
        return .followed
      }
      // The note says what to do if the advice comes again.
      if guide.note?.contains("restore a backup") == true { return .restore }
      if !guide.lostText.contains("only \(target.name) has") { fail("no loss is named: \(guide)") }
      world.lose(target)
    case "muster recover" where guide.place != nil:
      return named.map(Outcome.askOn) ?? .followed
    case "muster recover", "muster recover --accept-loss":
      let acceptsLoss = guide.command != "muster recover"
      guard plan.obstacle == nil, acceptsLoss || plan.avoidableLoss == nil else {
        fail("the advised command is refused: \(guide)")
        break
      }
      if guide.lost != plan.losses { fail("the advice does not name all losses: \(guide)") }
      Disasters(world: world).recover(node, plan, after: tail, objects)
    case "mv -T /data /data.old": return .restore
    // All other advice only looks.
    default: break
    }
    return .followed
  }

  /// A restore gives up all later writes, so no sound node may have the objects.
  private func requireNoSurvivor() {
    objects.count("advised restores")
    let survivor = phase.members.first {
      objects.isUntroubled($0.index) && objects.logEnd($0.index) != nil
    }
    if let survivor { fail("a restore is advised, although \(survivor.name) has the objects") }
  }
}
