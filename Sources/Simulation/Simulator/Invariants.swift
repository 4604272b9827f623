// Checks the invariants of the whole world, against the disks and the applied events, not against
// what nodes claim.

import Membership
import Raft
import Replication

struct Invariants {
  /// Every event that any node has applied, by index - 1.
  private(set) var history: [RecordedEvent] = []
  /// By index - 1: the term of the node that applied it first. It was committed in that term or
  /// before.
  private var committedBy: [Term] = []
  /// The state after `history`.
  private(set) var truth = Cluster()
  /// The highest index that a client was told of.
  private(set) var acknowledged: Index = 0
  private var leaders: [Term: NodeID] = [:]
  private var votes: [Vote: NodeID] = [:]
  /// By index - 1: every entry that was ever written there, with the term of the entry before it.
  private var written: [[(previous: Term, entry: Entry)]] = []
  private var indexesByCommand: [CommandID: [Index]] = [:]
  private var redemptions: [TokenID: UInt32] = [:]
  private var stateChecks = 0

  private struct Vote: Hashable {
    var voter: NodeID
    var term: Term
  }

  // MARK: Applied events

  /// Checks an applied event. Returns whether no other node had applied it before.
  mutating func applied(
    _ event: RecordedEvent, by node: SimulatedNode, statistics: inout Statistics
  ) throws(Violation) -> Bool {
    let position = Int(event.index) - 1
    if position < history.count {
      guard position >= 0, history[position] == event else {
        throw Violation(
          .oneHistory, "\(node.name) applied \(event), the others \(history[max(0, position)])")
      }
      return false
    }
    guard position == history.count else {
      throw Violation(.oneHistory, "\(node.name) applied \(event) after \(history.count)")
    }
    if let problem = truth.evolve(event) {
      throw Violation(.equalStates, "\(node.name) applied what does not fit: \(problem)")
    }
    history.append(event)
    committedBy.append(node.running?.raft.term ?? event.term)
    statistics.committed += 1
    try countRedemption(event)
    try countCommand(event)
    return true
  }

  private mutating func countRedemption(_ event: RecordedEvent) throws(Violation) {
    guard let joined = event.envelope.event.joined else { return }
    let count = (redemptions[joined.token] ?? 0) + 1
    redemptions[joined.token] = count
    guard let token = truth.token(joined.token) else {
      throw Violation(.tokenUses, "\(joined.token) admits \(joined.node.name), but is unknown")
    }
    if token.issued.uses > 0, count > token.issued.uses {
      throw Violation(.tokenUses, "\(token.id) allows \(token.issued.uses) nodes, not \(count)")
    }
  }

  /// A command leads to one event, or to those of a departure.
  private mutating func countCommand(_ event: RecordedEvent) throws(Violation) {
    if case .leaderElected = event.envelope.event { return }
    let command = event.envelope.command
    let before = indexesByCommand[command] ?? []
    indexesByCommand[command] = before + [event.index]
    guard let last = before.last else { return }
    let follows =
      switch (history[Int(last) - 1].envelope.event, event.envelope.event) {
      case (.roleAssigned(let assigned), .rolesSettled): assigned.joint
      case (.nodeReplaced(let replaced), .rolesSettled): replaced.joint
      case (.roleAssigned(let assigned), .nodeLeft), (.roleAssigned(let assigned), .nodeRemoved),
        (.roleAssigned(let assigned), .nodeDemoted):
        assigned.departing != nil && !assigned.joint
      case (.rolesSettled, .nodeLeft), (.rolesSettled, .nodeRemoved), (.rolesSettled, .nodeDemoted):
        true
      default: false
      }
    if !follows {
      throw Violation(.exactlyOnce, "command \(command) at \(before) and again at \(event.index)")
    }
  }

  // MARK: Writes and messages

  /// Checks entries and a vote that reached a disk.
  mutating func wrote(
    _ node: SimulatedNode, _ entries: [Entry], _ state: HardState? = nil
  ) throws(Violation) {
    if let state, state.vote != 0 {
      try voted(node, for: NodeID(state.vote), in: state.term)
    }
    guard let first = entries.first else { return }
    var previous = node.disk.syncedTerm(at: first.index - 1) ?? node.disk.term(at: first.index - 1)
    for entry in entries {
      let position = Int(entry.index) - 1
      while written.count <= position { written.append([]) }
      if let known = written[position].first(where: { $0.entry.term == entry.term }) {
        guard known.entry == entry, previous == nil || known.previous == previous else {
          throw Violation(
            .logMatching,
            "\(node.name) wrote entry \(entry.index) of term \(entry.term) after term "
              + "\(previous ?? 0), and it is not the one that was written before")
        }
      } else {
        written[position].append((previous ?? 0, entry))
      }
      previous = entry.term
    }
    if let last = entries.last, node.disk.lastIndex != last.index {
      throw Violation(
        .logMatching,
        "\(node.name) wrote up to \(last.index), and its log ends at \(node.disk.lastIndex)")
    }
  }

  /// Notes the configuration changes in a job that was handed to the disk.
  func queued(_ job: AppendJob, by node: SimulatedNode) {
    guard let first = job.entries.first?.index else { return }
    node.seen.changes.removeAll { $0 >= first }
    for entry in job.entries where entry.kind == .change { node.seen.changes.append(entry.index) }
  }

  /// Checks the log with which a node starts.
  func started(_ node: SimulatedNode) throws(Violation) {
    let image = node.disk.synced
    node.seen = SimulatedNode.CheckedState()
    node.seen.term = image.hardState.term
    var previous: Term = 0
    for entry in image.entries {
      let known = written[Int(entry.index) - 1].first { $0.entry.term == entry.term }
      guard let known, known.entry == entry, known.previous == previous else {
        throw Violation(
          .logMatching,
          "\(node.name) has an entry \(entry.index) of term \(entry.term) behind term \(previous)")
      }
      if entry.kind == .change { node.seen.changes.append(entry.index) }
      previous = entry.term
    }
  }

  /// Checks a message that leaves a node.
  mutating func sent(_ message: Message, by node: SimulatedNode) throws(Violation) {
    switch message.body {
    case .voteResponse(let response) where !response.isPreVote && !response.rejected:
      try voted(node, for: NodeID(message.to), in: message.term)
      let state = node.disk.syncedState
      if state.term < message.term || (state.term == message.term && state.vote != message.to) {
        throw Violation(
          .durablePromise, "\(node.name) votes in term \(message.term), its disk has \(state)")
      }
    case .appendResponse(let response) where !response.rejected:
      let term = node.disk.syncedState.term
      // Entries acknowledged in an earlier term may have been replaced since. They were there while
      // they counted, which was before this node voted again.
      guard term < message.term || term == message.term && response.index > node.disk.syncedLast
      else { return }
      throw Violation(
        .durablePromise,
        "\(node.name) acknowledges entry \(response.index) in term \(message.term), its disk ends "
          + "at \(node.disk.syncedLast) in \(node.disk.syncedState)")
    default:
      break
    }
  }

  private mutating func voted(
    _ node: SimulatedNode, for candidate: NodeID, in term: Term
  ) throws(Violation) {
    let vote = Vote(voter: node.id, term: term)
    if let other = votes[vote], other != candidate {
      throw Violation(
        .oneVote, "\(node.name) votes for \(candidate) and voted for \(other) in term \(term)")
    }
    votes[vote] = candidate
  }

  // MARK: State of a node

  /// Checks a node after each of its runs.
  mutating func check(
    _ node: SimulatedNode, statistics: inout Statistics, in world: World
  ) throws(Violation) {
    guard let running = node.running else { return }
    let before = node.seen
    var after = before
    after.term = running.raft.term
    after.commit = running.raft.commitIndex
    after.applied = running.raft.appliedIndex
    after.leads = running.replica.isLeader
    if after.applied > before.applied || after.leads {
      after.configuration = running.raft.configuration
    }
    guard after.term >= before.term, after.commit >= before.commit, after.applied >= before.applied
    else { throw Violation(.monotonicIndexes, "\(node.name) went from \(before) to \(after)") }
    try checkDurable(node, applied: after.applied)
    if after.leads {
      if !before.leads || before.term != after.term {
        statistics.elections += 1
        try checkNewLeader(node, running)
      }
      try checkLeader(node, running, before: before, after: &after, world.options)
      try checkTrust(node, running, after: &after, at: world.now)
      if after.commit > before.commit {
        try checkQuorum(
          for: after.commit, node, running, [after.configuration, before.configuration], world)
      }
      let last = node.lastIndex
      let open = after.changes.filter { $0 > after.applied && $0 <= last }
      if open.count > 1 {
        throw Violation(.oneChange, "\(node.name) has changes at \(open)")
      }
    }
    if after.applied > before.applied, running.replica.cluster.lastIndex == truth.lastIndex {
      try checkState(node, after.configuration)
    }
    node.seen = after
  }

  private mutating func checkNewLeader(
    _ node: SimulatedNode, _ running: SimulatedNode.RunningAgent
  ) throws(Violation) {
    let leading = running.raft.term
    if let other = leaders[leading], other != node.id {
      throw Violation(.electionSafety, "\(node.name) and \(other) lead in term \(leading)")
    }
    leaders[leading] = node.id
    // Terms never decrease along a log, so the last entry committed before this term is enough.
    guard let position = committedBy.lastIndex(where: { $0 < leading }) else { return }
    let last = position + 1
    let term = running.raft.term(at: Index(last))
    if term != history[last - 1].term {
      throw Violation(
        .leaderCompleteness,
        "\(node.name) leads in term \(leading) and has term \(term ?? 0) at \(last), which was "
          + "committed as \(history[last - 1])")
    }
  }

  /// Counts disks instead of acknowledgements, in the configuration that the leader used.
  private func checkQuorum(
    for index: Index, _ node: SimulatedNode, _ running: SimulatedNode.RunningAgent,
    _ configurations: [Configuration], _ world: World
  ) throws(Violation) {
    guard let term = running.raft.term(at: index) else { return }
    let holds = configurations.contains { configuration in
      Quorum.vote(configuration) { world.node(NodeID($0))?.holds(index, of: term) ?? false } == .won
    }
    if !holds {
      throw Violation(
        .durableCommit,
        "\(node.name) committed \(index) of term \(term) in \(configurations[0]), and no quorum "
          + "has it on disk")
    }
  }

  private mutating func checkState(
    _ node: SimulatedNode, _ actual: Configuration
  ) throws(Violation) {
    let wanted = truth.configuration
    guard actual.voters == wanted.voters, actual.outgoing == wanted.outgoing,
      actual.learners == wanted.learners, actual.learnersNext == wanted.learnersNext
    else {
      throw Violation(.configuration, "\(node.name) uses \(actual), the events give \(wanted)")
    }
    stateChecks += 1
    if stateChecks % 16 == 0 { try checkEqual(node) }
  }

  /// Compares the whole state, field by field.
  func checkEqual(_ node: SimulatedNode) throws(Violation) {
    guard node.cluster.lastIndex == truth.lastIndex else { return }
    if node.cluster != truth {
      throw Violation(.equalStates, "\(node.name) differs at index \(truth.lastIndex)")
    }
  }

  // MARK: Answers to clients

  /// Checks that a client requested an event; `request` has the event's command id.
  func checkAsked(_ event: RecordedEvent, by request: Request?) throws(Violation) {
    let kind = event.envelope.event
    let isAsked =
      switch (kind, request?.command) {
      case (.clusterFormed, nil), (.leaderElected, nil), (.rolesSettled, nil),
        (.nodeSuspected, nil), (.nodeRecovered, nil), (.replicaLost, nil), (.replicaRefetched, nil),
        (.maintenanceExited, nil), (.trouble, nil),
        (.rolesSettled, .leave), (.rolesSettled, .join),
        (.rolesSettled, .removeNode), (.rolesSettled, .changeRole):
        true
      case (.roleAssigned(let assigned), let command):
        (assigned.departing == nil) == (command == nil)
      case (_, let command?): kind.fits(command)
      default: false
      }
    if !isAsked { throw Violation(.exactlyOnce, "nobody asked for \(event)") }
  }

  /// Checks an answer that tells a client that its request is done.
  mutating func acknowledge(
    _ request: Request, first: Index, last: Index, by node: SimulatedNode
  ) throws(Violation) {
    func wrong(_ why: String) -> Violation {
      Violation(
        .matchingAnswer,
        "\(node.name) answers \(request.id) (\(request.command)) with \(first)-\(last): \(why)")
    }
    guard first > 0, first <= last, last <= Index(history.count) else {
      throw wrong("only \(history.count) are committed")
    }
    acknowledged = max(acknowledged, last)
    // Another copy of the request may have been decided later and changed something. Then its own
    // event comes after the one in the answer.
    let own = indexesByCommand[request.id] ?? []
    let isOwn = own.contains(first) && own.contains(last)
    guard isOwn || own.first.map({ last < $0 }) ?? true else {
      throw wrong("its events are \(own)")
    }
    guard history[Int(last) - 1].envelope.event.fits(request.command) else {
      throw wrong("there is \(history[Int(last) - 1])")
    }
  }

  /// Checks a refusal. `known` is the highest index that any client knew of at the request.
  func refuse(
    _ request: Request, code: String, known: Index, by node: SimulatedNode
  ) throws(Violation) {
    func wrong(_ why: String) -> Violation {
      Violation(
        .linearizable, "\(node.name) refuses \(request.id) (\(request.command)) as \(code): \(why)")
    }
    if let first = indexesByCommand[request.id]?.first, first <= known, code != "command-forgotten"
    {
      throw wrong("it was carried out at \(first)")
    }
    switch (code, request.command) {
    case ("token-unknown", .join(let join)):
      if let (token, _) = truth.token(secret: join.secret), token.index <= known {
        throw wrong("\(token.id) was issued at \(token.index)")
      }
    case ("token-used", .join(let join)):
      guard let (token, _) = truth.token(secret: join.secret), token.remaining == 0 else {
        throw wrong("it is not used up")
      }
    case ("token-revoked", .join(let join)):
      guard let (token, _) = truth.token(secret: join.secret), token.revocation != nil else {
        throw wrong("it is not revoked")
      }
    case ("key-departed", .join(let join)):
      guard truth.departed(join.node.id) != nil else { throw wrong("it never departed") }
    case ("token-missing", .revokeToken(let id)):
      if let token = truth.token(id), token.index <= known {
        throw wrong("it was issued at \(token.index)")
      }
    case ("node-unknown", .leave(let id)):
      if let member = truth.node(id), member.joinIndex <= known {
        throw wrong("it joined at \(member.joinIndex)")
      }
    case ("not-formed", _): throw wrong("it was formed at index 1")
    default: break
    }
  }
}
