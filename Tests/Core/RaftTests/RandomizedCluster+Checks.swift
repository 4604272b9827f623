import Raft

extension RandomizedCluster {
  func fail(_ text: String) { if violation == nil { violation = text } }

  /// The state of all nodes, for a failure and for comparing two runs.
  var summary: String {
    nodes.map { node in
      let machine = node.machine
      guard node.isUp else { return "\(node.id): down" }
      return "\(node.id): \(machine.role) term \(machine.term) vote \(machine.vote)"
        + " applied \(machine.appliedIndex) committed \(machine.commitIndex)"
        + " last \(machine.lastIndex), \(machine.configuration)"
    }.joined(separator: "; ")
  }

  // MARK: Safety

  func checkInvariants(_ node: Node) {
    if let reason = node.machine.halted { return fail("\(node.id) halts: \(reason)") }
    if node.machine.role == .leader, node.ledTerm != node.machine.term { checkNewLeader(node) }
    let commit = node.machine.commitIndex
    if node.checkedIndex < commit { checkCommitted(node) }
    if node.machine.appliedIndex > commit || commit > node.machine.lastIndex {
      fail("the indexes of \(node.id) are out of order: \(summary)")
    }
  }

  /// Checks that a leader is the only one of its term, and has all committed entries.
  private func checkNewLeader(_ node: Node) {
    let term = node.machine.term
    node.ledTerm = term
    count("leader")
    if let other = leaders.updateValue(node.id, forKey: term), other != node.id {
      fail("\(other) and \(node.id) both lead term \(term)")
    }
    guard let last = committed.last, last.term < term else { return }
    if last.index >= node.machine.firstIndex, node.machine.term(at: last.index) != last.term {
      fail("\(node.id) leads in \(term) without \(last.index) of term \(last.term)")
    }
  }

  private func checkCommitted(_ node: Node) {
    let start = max(node.checkedIndex + 1, node.machine.firstIndex)
    node.checkedIndex = node.machine.commitIndex
    guard start <= node.checkedIndex else { return }
    guard let entries = node.machine.entries(from: start, to: node.checkedIndex + 1) else {
      return fail("\(node.id) cannot read what it holds committed")
    }
    for entry in entries { record(entry, by: node, "commits") }
  }

  /// Checks that an entry is the one that all other nodes have at its index. A new one must be the
  /// next, and durable on more than one disk.
  func record(_ entry: Entry, by node: Node, _ verb: String) {
    let index = Int(entry.index)
    if index <= committed.count {
      if committed[index - 1] != entry { fail("\(node.id) \(verb) another entry \(index)") }
      return
    }
    guard index == committed.count + 1 else {
      return fail("\(node.id) \(verb) \(index) after \(committed.count)")
    }
    committed.append(entry)
    // Snapshots contain only committed entries.
    let holders = nodes.count {
      $0.store.term(at: entry.index) == entry.term || $0.store.firstIndex > entry.index
    }
    if holders < 2, !leadingNodes.contains(where: { $0.machine.configuration.allVoters.count == 1 })
    {
      fail("\(node.id) \(verb) \(index), and \(holders) disks have it")
    }
  }

  /// Checks that a read sees all that was committed before it began.
  func check(_ read: ReadState, at node: Node) {
    guard let known = reads[read.context], Int(read.index) < known else { return }
    fail("\(node.id) reads at \(read.index), known was \(known)")
  }

  // MARK: Progress

  /// Ends all faults, and requires progress. Three fixed voters first have to do without one.
  func recover() {
    partition = []
    let absent = profile.nodes == 3 ? randomNode() : nil
    for node in nodes where node !== absent { start(node.id) }
    if let absent {
      crash(absent)
      if !makesProgress() { fail("without \(absent.id) nothing is served: \(summary)") }
      start(absent.id)
    }
    if !makesProgress() { fail("healed, and nothing is served: \(summary)") }
  }

  /// Returns whether, in time, a leader exists, implicit joint configurations end, and all running
  /// members apply a new entry.
  private func makesProgress() -> Bool {
    let end = now + profile.recoveryLimit
    var proposal: (term: Term, index: Index)?
    while now < end, violation == nil {
      if !profile.hasPromptHosts { reportLostSnapshots() }
      for _ in 0..<10 { runRound() }
      guard let leader = leadingNodes.max(by: { $0.machine.term < $1.machine.term }) else {
        continue
      }
      let term = leader.machine.term
      if proposal?.term != term { proposal = propose(to: leader).map { (term, $0) } }
      let configuration = leader.machine.configuration
      guard let index = proposal?.index, !configuration.autoLeave else { continue }
      let members = configuration.members.map { self[$0] }
      if members.allSatisfy({ !$0.isUp || $0.machine.appliedIndex >= index }) { return true }
    }
    return false
  }

  /// Lets all hosts do their work, and delivers all messages in order.
  private func runRound() {
    now += Self.heartbeat / 10
    for node in nodes where node.isUp {
      tick(node)
      if node.machine.hasEffects { takeEffects(node) }
      while !node.jobs.isEmpty { write(node) }
      apply(node)
    }
    let messages = inFlight + stragglers
    inFlight = []
    stragglers = []
    for message in messages { deliver(message) }
  }

  /// Only the host knows whether a snapshot arrived.
  private func reportLostSnapshots() {
    for leader in leadingNodes {
      for member in leader.machine.progress where member.state == .snapshot {
        step(leader, .snapshotReported(member.id, failed: true))
      }
    }
  }
}
