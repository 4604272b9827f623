// Judges the datastore by what the control-plane nodes say about it. A node that is away causes no
// problem here: the membership reports it.

import Basics
package import Membership
package import Projections

/// The answers of the control-plane nodes about the datastore, at one moment.
package struct DatastoreSurvey: Sendable {
  private typealias Problem = DatastoreCondition.Problem

  var cluster: Cluster
  var health: ObservedHealth
  /// Nodes that did not answer are missing.
  var answers: [NodeID: DatastoreAnswer]

  package init(cluster: Cluster, health: ObservedHealth, answers: [NodeID: DatastoreAnswer]) {
    self.cluster = cluster
    self.health = health
    self.answers = answers
  }

  /// The time in which an election ends, and a new leader hears from all nodes.
  static let electionPeriod = Duration.seconds(5)

  private static let sizeCondition = ConditionID("datastore-size", kind: Alert.datastore)

  /// What the answers mean.
  package var condition: DatastoreCondition {
    let nodes = cluster.controlPlane.compactMap {
      ownProblem(of: $0) ?? contactProblem(of: $0) ?? missingCopy(of: $0)
    }
    let ofNodes = DatastoreCondition(problems: nodes)
    let faulty = ofNodes.failures.map(\.node)
    let lacksVoter = cluster.nodes(.voter).contains { !isPresent($0) || faulty.contains($0.name) }
    let shared = [refusal, size, election(isExplained: lacksVoter)].compactMap { $0 }
    let verdict = Verdict(cluster, health.including(ofNodes, in: cluster).observation)
    // Just after an election, voters that are not observed yet may be well.
    let isStopped = !faulty.isEmpty && !verdict.takesWrites && verdict.unobserved.isEmpty
    return DatastoreCondition(
      leader: leader, problems: shared + nodes + outvoted + slowDisks, hasMajority: !isStopped)
  }

  /// What the log should record: why the datastore takes no writes, soon will not, or lacks a
  /// server.
  package var troubles: [Alert] {
    let condition = condition
    let faults = condition.problems.filter {
      $0.isOne(of: .diverged, .failed, .diskFull, .lostObjects, .tooSlow)
    }
    let size = condition.problems.filter { $0.isOne(of: .nearlyFull) }
    return condition.refusals + size.map { $0.alert(Self.sizeCondition) }
      + cluster.controlPlane.compactMap { member in
        guard let fault = faults.first(where: { $0.node == member.name }) else { return nil }
        var alert = fault.alert(of: member.name)
        if let answer = answers[member.id], fault == hangingDisk(of: member.name, answer) {
          alert.text = "the disk of \(member.name) hangs"
          alert.age = .milliseconds(answer.hangingWriteMilliseconds ?? 0)
        }
        return alert
      }
  }

  private var here: String { cluster.name(of: health.observer) }

  /// The answer of the datastore's leader, which alone knows how far the others lag.
  private var leaderAnswer: DatastoreAnswer? {
    cluster.controlPlane.first { answers[$0.id]?.leader == $0.name }.flatMap { answers[$0.id] }
  }

  private var leader: String? {
    leaderAnswer?.leader ?? cluster.controlPlane.compactMap { answers[$0.id]?.leader }.first
  }

  /// Returns whether the node's agent runs and is in contact.
  private func isPresent(_ member: Member) -> Bool {
    member.id == health.observer || answers[member.id] != nil
      || health.hasLeader && health.observations[member.id]?.ready == true
        && health.observations[member.id]?.isLinkClosed != true
  }

  // MARK: The whole datastore

  private var refusal: Problem? {
    guard let answer = leaderAnswer ?? answers[health.observer] else { return nil }
    switch answer.state {
    case .empty:
      return Problem(
        .refusesClients,
        "the datastore refuses clients, because they may know objects that this cluster lacks",
        fix: "load an export: muster datastore import FILE; or begin without objects: muster "
          + "datastore import --empty. A backup is for muster restore")
    case .loading:
      return Problem(
        .refusesClients,
        "the datastore refuses clients, because a copy was begun and is not complete",
        fix: "if muster datastore import or copy has ended, run the same command again")
    case .absent:
      // Only a warning: the cure is an upgrade, which waits for a healthy datastore at each node.
      return answer.failure.map {
        Problem(.notBegun, "a client of the datastore was refused: \($0)")
      }
    case .starting, .running, .failed: return nil
    }
  }

  private var size: Problem? {
    let shares = answers.values.compactMap { answer -> Double? in
      guard let used = answer.usedBytes, let limit = answer.limitBytes, limit > 0 else {
        return nil
      }
      return Double(used) / Double(limit)
    }
    guard let share = shares.max(), share > 0.8 else { return nil }
    let canRise = cluster.policy.datastoreLimit < Policy.allowedDatastoreLimits.upperBound
    let fix =
      "delete objects that are not needed, and compact: see the manual's page Datastore"
      + (canRise ? ". Or raise the limit: muster set datastore-limit=8GiB" : "")
    return share > 1
      ? Problem(.full, "the datastore is full, and takes no writes", fix: fix)
      : Problem(
        .nearlyFull, "the datastore is \(Int(share * 100)) % full, and takes no writes at 100 %",
        fix: fix)
  }

  /// - Parameter isExplained: Whether a voter is away or has a fault.
  private func election(isExplained: Bool) -> Problem? {
    guard cluster.datastore != nil, leader == nil else { return nil }
    let running = answers.values.filter { $0.revision != nil }
    guard health.hasLeader, running.allSatisfy(\.hasNewLeadership) else {
      return Problem(
        .noLeader, "the datastore has no leader, as seen from \(here)",
        fix: !health.hasLeader
          ? nil
          : isExplained
            ? "muster recover says what the datastore needs, and changes nothing unasked"
            : "the agents' logs say why no leader is elected: journalctl -u muster")
    }
    return running.isEmpty ? nil : Problem(.pending, "the datastore elects a leader")
  }

  // MARK: Single nodes

  /// Returns what a node says is wrong with its own part.
  private func ownProblem(of member: Member) -> Problem? {
    let name = member.name
    guard cluster.datastore != nil else { return nil }
    guard let answer = answers[member.id] else {
      return member.id == health.observer
        ? Problem(.pending, on: name, "the datastore on \(name) did not answer in time") : nil
    }
    if let others = answer.differsFrom.map({ escapedForDisplay($0.joined(separator: " and ")) }) {
      return Problem(
        .diverged, on: name,
        "the objects on \(name) differ from those on \(others), and no majority has decided",
        fix:
          "start the servers that are down; if none is, see the manual's page Recovery")
    }
    if let file = answer.misplacedFile.map({ escapedForDisplay($0) }) {
      return Problem(
        .failed, on: name,
        "\(file) on \(name) was moved, deleted or replaced, so that node takes no writes",
        fix: "before you stop the agent of \(name), run there: muster recover")
    }
    let reason = escapedForDisplay(answer.failure ?? "the reason is not known")
    switch (answer.disk, answer.state) {
    case (.damaged?, _):
      return Problem(
        .failed, on: name,
        "the datastore does not start on \(name), and no other node has the objects: \(reason)",
        fix:
          "on \(name), run muster recover. It tells whether muster datastore export can save "
          + "objects, or muster restore is needed")
    case (_, .failed):
      return Problem(
        .failed, on: name, "the datastore ended on \(name): \(reason)",
        fix: "remove the cause, then restart the agent of \(name). If that does not help: muster "
          + "recover")
    case (.full?, _):
      return Problem(
        .diskFull, on: name, "the disk of \(name) is full, so that node cannot store objects",
        fix: "make room on the disk of \(name): the datastore then goes on by itself")
    case (.lostObjects?, _) where leader == nil:
      return Problem(
        .lostObjects, on: name,
        "\(name) lost its objects, and no node that has them leads the datastore",
        fix: "start the servers that are down; if all have lost their objects, see the "
          + "manual's page Recovery")
    case (.lostObjects?, _):
      return Problem(
        .lostObjects, on: name,
        "\(name) lost its objects, and has no vote until it has fetched them from the others",
        fix: "wait: muster datastore status shows how many entries it lacks")
    case (nil, .absent), (nil, .starting):
      return Problem(.pending, on: name, "the datastore starts on \(name)")
    case (nil, _): return hangingDisk(of: name, answer)
    }
  }

  private func hangingDisk(of name: String, _ answer: DatastoreAnswer) -> Problem? {
    answer.hangingWriteMilliseconds.map {
      Problem(
        .failed, on: name,
        "the disk of \(name) hangs: a write has not returned for \(Age(.milliseconds($0)))",
        fix: "the datastore goes on once that disk answers. For its errors, run on \(name): dmesg")
    }
  }

  /// Returns the problem of a node that has no contact to the datastore's leader.
  private func contactProblem(of member: Member) -> Problem? {
    let name = member.name
    let answer = answers[member.id]
    // A node that has just joined may not answer yet, and has no vote yet.
    guard leader != nil, member.datastoreRole != nil, isPresent(member),
      answer != nil || member.datastoreRole == .voter
    else { return nil }
    let seen = leaderAnswer?.members.first { $0.name == name }
    guard seen?.inContact == false || answer != nil && answer?.leader == nil else { return nil }
    return answer?.hasNewLeadership == true || leaderAnswer?.hasNewLeadership == true
      ? Problem(.pending, on: name, "\(name) has no contact to the datastore's leader yet")
      : Problem(
        .noContact, on: name, "\(name) takes no part in the datastore, which lost contact with it",
        fix: "muster doctor on \(name) says what is wrong there")
  }

  /// Returns the problem of a node that is unfit in the datastore without a fault of its own.
  private func missingCopy(of member: Member) -> Problem? {
    guard leader != nil, health.observation[member.id] == .noDatastore else { return nil }
    let name = member.name
    guard leaderAnswer?.members.first(where: { $0.name == name })?.lag ?? 0 > 0 else {
      return Problem(.pending, on: name, "\(name) is not known to have all objects yet")
    }
    return Problem(
      .behind, on: name, "\(name) does not have all objects yet",
      fix: "wait: muster datastore status shows how many entries it lacks")
  }

  private var outvoted: [Problem] {
    cluster.controlPlane.compactMap { member in
      answers[member.id]?.outvotedObjects.map {
        Problem(
          .outvoted, on: member.name,
          "\(member.name) had other objects than the majority, so writes may have been lost",
          fix: "see the manual's page Recovery, then delete \(escapedForDisplay($0)) on "
            + member.name)
      }
    }
  }

  /// A slow disk still acknowledges writes, so it costs no majority.
  private var slowDisks: [Problem] {
    cluster.controlPlane.compactMap { member in
      let name = member.name
      let answer = answers[member.id]
      let fix = "move other work off the disk of \(name), or use a faster one"
      if answer?.isDiskTooSlow == true {
        let text = "the disk of \(name) is far too slow: its last writes took 2 s or more"
        return Problem(.tooSlow, on: name, text, fix: fix)
      }
      return answer?.slowSyncMilliseconds.map {
        Problem(
          .slowDisk, on: name,
          "the disk of \(name) is slow: a sync takes \(Age(.milliseconds($0))), and writes wait "
            + "for it", fix: fix)
      }
    }
  }
}

extension DatastoreAnswer {
  /// Whether this node's datastore has just started, or has just lost or got its leader.
  fileprivate var hasNewLeadership: Bool {
    leadershipMilliseconds.map { .milliseconds($0) < DatastoreSurvey.electionPeriod } ?? false
  }
}
