// Checks of the cluster, from this node's log and, if it runs, from its agent.

import Basics
import Membership
import NodeKit
import Projections

extension DoctorCheck {
  static let availability = [
    onFiles("HA-01", "fault tolerance") { facts in
      if facts.hasDeparted { return .skip("this node departed from its cluster") }
      guard let (high, canLose, summary, source) = facts.availability else {
        return .skip("there is neither an agent nor a log to ask")
      }
      let finding = "\(summary) (\(source))"
      if high || canLose > 0 { return .pass(finding) }
      // One or two control-plane nodes cannot tolerate a failure: this is no fault.
      let count = facts.state?.controlPlane.count ?? 3
      if facts.state?.policy.voters == 1, facts.agentStatus?.quorumHeld != false {
        return .pass("\(finding): the policy asks for one voter")
      }
      let next = facts.muster(count >= 3 ? "status" : "add-node")
      return .problem(finding, fails: facts.agentStatus?.quorumHeld == false, next: next)
    },
    onState("HA-02", "number of voters") { facts, state in
      let voters = state.voters.count
      if voters % 2 == 0 {
        return .warn(
          "\(voters) voters tolerate no more failures than \(max(0, voters - 1))",
          next: facts.muster("status"))
      }
      return .pass(counted(voters, "voter"))
    },
    onState("HA-03", "failure domains") { facts, state in
      let domains = HighAvailability(state).domains
      guard domains.count > 1 else { return .pass("all voters are in one") }
      let critical = domains.filter { $0.isCritical && $0.healthy > 1 }
      guard let first = critical.first else {
        return .pass("any one of \(domains.count) can fail")
      }
      return .warn(
        "the cluster stops if failure domain \(first.name) fails (\(first.healthy) of"
          + " \(state.voters.count) votes); add a server in another domain",
        next: facts.muster("add-node --control-plane"))
    },
    onState("HA-04", "suspected nodes") { facts, state in
      let suspected = state.controlPlane.filter(\.isSuspected)
      guard let first = suspected.first else { return .pass("none") }
      let names = suspected.map { "\($0.name) since \($0.suspectedSince?.rfc3339 ?? "?")" }
      return .warn(
        joinedList(names, "and"),
        next: facts.muster("why \(first.name)"))
    },
    DoctorCheck("HA-05", "membership changes") { facts in
      let pending = facts.peers.compactMap { peer in peer.pending.map { "\(peer.name): \($0)" } }
      if !pending.isEmpty {
        return .warn(pending.joined(separator: "; "), next: facts.muster("status"))
      }
      return facts.withState { state in
        if let departure = state.departure {
          return .warn(
            "\(departure.kind.noun) \(state.name(of: departure.node)), started at index "
              + "\(departure.index), has not finished", next: facts.muster("health --wait"))
        }
        if let joint = state.joint {
          return .warn(
            "the change of voters started at index \(joint.index) has not finished",
            next: facts.muster("health --wait"))
        }
        return .pass("none under way")
      }
    },
    onState("HA-06", "records of nodes that left") { facts, state in
      let left = state.nodes.filter { !$0.isActive }
      guard !left.isEmpty else { return .pass("none") }
      return .warn(
        "\(joinedList(left.map(\.name), "and")) left and \(left.count == 1 ? "is" : "are") "
          + "still listed",
        fix: left.map { facts.muster("remove-node \($0.name)") }.joined(separator: "; "))
    },
    DoctorCheck("HA-07", "leader") { facts in
      if facts.hasDeparted { return .skip("this node departed from its cluster") }
      guard let status = facts.agentStatus else { return .skip("the agent reports no status") }
      if let reason = status.standstill { return .fail(reason, next: facts.muster("recover")) }
      guard let leader = status.leader else {
        return .fail(
          "no leader is known, so nothing can be changed", next: facts.muster("status"))
      }
      return status.confirmed
        ? .pass(leader)
        : .warn("\(leader) did not confirm its state in time", next: facts.muster("health"))
    },
    DoctorCheck("HA-08", "nodes in contact") { facts in
      if facts.hasDeparted { return .skip("this node departed from its cluster") }
      guard let status = facts.agentStatus else { return .skip("the agent reports no status") }
      // MicroK8s workers have no agent, so their status is unknown; joining nodes get some time.
      let expected = status.nodes.filter {
        ($0.status != "Unknown" || $0.reason != nil) && !["left", "joining"].contains($0.state)
      }
      let missing = expected.filter { $0.status != "Ready" && $0.reason == nil }.map(\.name)
      return missing.isEmpty
        ? .pass("\(expected.count) of \(expected.count)")
        : .warn(
          "no contact with \(joinedList(missing, "and"))", next: facts.muster("status"))
    },
  ]

  static let maintenance = [
    onState("HA-09", "maintenance") { facts, state in
      let away = state.nodes.compactMap { node in
        node.maintenance.map { (name: node.name, maintenance: $0) }
      }
      guard !away.isEmpty else { return .pass("none") }
      // Probably forgotten: open-ended or overdue, or started by a clock that was fast.
      let soon = facts.now + .seconds(10)
      let forgotten = away.filter { _, maintenance in
        maintenance.since > soon || maintenance.until.map { $0 < facts.now } ?? true
      }
      let names = away.map { name, maintenance in
        "\(name) since \(maintenance.since.rfc3339), "
          + (maintenance.until.map { "until \($0.rfc3339)" } ?? "without an end")
      }
      return forgotten.isEmpty
        ? .pass(joinedList(names, "and"))
        : .warn(
          joinedList(names, "and"),
          fix: forgotten.map { facts.muster("maintenance exit \($0.name)") }
            .joined(separator: "; "))
    }
  ]

  static let tokens = [
    onState("TOK-01", "long-lived join tokens") { facts, _ in
      let day = facts.now + .seconds(86_400)
      let longLived = facts.activeTokens.filter { $0.issued.expires.map { $0 > day } ?? true }
      guard let first = longLived.first else { return .pass("none is valid for more than a day") }
      let until = first.issued.expires.map { "until \($0.rfc3339)" } ?? "forever"
      return .warn(
        "\(longLived.count) valid for more than a day: \(first.id) \(until)",
        fix: revokeCommands(of: longLived, facts))
    },
    onState("TOK-02", "join tokens for many nodes") { facts, _ in
      let broad = facts.activeTokens.filter { ($0.remaining ?? .max) > 10 }
      guard let first = broad.first else { return .pass("none admits more than 10 nodes") }
      let uses = first.remaining.map { "\($0) nodes" } ?? "any number of nodes"
      return .warn(
        "\(broad.count) for more than 10 nodes: \(first.id) admits \(uses)",
        fix: revokeCommands(of: broad, facts))
    },
  ]

  private static func revokeCommands(of tokens: [Token], _ facts: DoctorFacts) -> String {
    tokens.map { facts.muster("token revoke \($0.id)") }.joined(separator: "; ")
  }

  static let kubernetes = [
    onFiles("K8S-01", "Kubernetes CA") { facts in
      guard let kubernetes = facts.kubernetes else { return .skip("there is no node yet") }
      let next = "ls -l \(facts.path("kubernetes"))"
      if let problem = kubernetes.caProblem { return .fail(problem, next: next) }
      if let stage = facts.state?.rotation?.stage, stage != .finished {
        return .warn(
          "a rotation is not finished, so the previous CA is still trusted",
          next: facts.muster("kubernetes rotate-ca" + (stage == .signing ? " --finish" : "")))
      }
      switch kubernetes.ca {
      case .value(let certificate):
        let file = facts.path("kubernetes/ca.crt")
        return validityVerdict(
          certificate, facts.now, next: "openssl x509 -in \(file) -noout -dates")
      case .absent:
        return .warn(
          "there is none; the agent creates one when it starts", fix: facts.restartCommand)
      case .unusable(let reason), .unreadable(let reason): return .fail(reason, next: next)
      }
    },
    onFiles("K8S-02", "kubeconfig") { facts in
      guard let kubernetes = facts.kubernetes else { return .skip("there is no node yet") }
      switch kubernetes.client {
      case .value(let certificate):
        if !kubernetes.trustsCA, facts.isWorker {
          return .warn(
            "it trusts another CA, so it belongs to a cluster that this node left",
            fix: "rm \(facts.path("kubeconfig"))")
        }
        guard kubernetes.trustsCA else {
          return .fail(
            "it does not trust the CA of this node; the agent rewrites it when it starts",
            fix: facts.restartCommand)
        }
        return validityVerdict(certificate, facts.now, next: facts.muster("config"))
      case .absent: return .skip("there is none")
      case .unusable(let reason), .unreadable(let reason):
        return .fail(reason, fix: facts.restartCommand)
      }
    },
    onState("K8S-03", "API servers") { facts, state in
      let all = state.apiServers
      let unready = all.filter { !$0.apiserverReady }.map(\.name)
      return unready.isEmpty
        ? .pass("\(all.count) of \(all.count) ready")
        : .warn("not ready on \(joinedList(unready, "and"))", next: facts.muster("status"))
    },
  ]

  private static func validityVerdict(
    _ certificate: DoctorFacts.KubernetesFacts.CertificateValidity, _ now: Timestamp, next: String
  ) -> Verdict {
    let today = Timestamp(seconds: now.seconds)
    let until = certificate.until.rfc3339
    if today < certificate.from {
      let from = certificate.from.rfc3339
      return .fail("not valid before \(from): is the clock right?", next: next)
    }
    let days = (certificate.until - today).wholeSeconds / 86_400
    if certificate.until <= today { return .fail("expired at \(until)", next: next) }
    return days < 30
      ? .warn("expires at \(until), in \(days) days", next: next) : .pass("until \(until)")
  }
}

extension DoctorFacts {
  /// The availability that the agent reports or, without one, that follows from the log.
  var availability: (high: Bool, canLose: Int, summary: String, source: String)? {
    if let agentStatus {
      return (
        agentStatus.highAvailability, agentStatus.canLose, agentStatus.summary, "from the agent"
      )
    }
    return state.map { state in
      let high = HighAvailability(state)
      return (high.isHighlyAvailable, high.canLose, high.sentence, "from the log")
    }
  }

  /// The invitations that can still be used.
  var activeTokens: [Token] {
    guard let state else { return [] }
    return state.tokens.filter { $0.state(at: now, recorded: state.lastTime) == .active }
  }
}
