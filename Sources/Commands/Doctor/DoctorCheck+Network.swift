// Checks of addresses, ports, connections to the other nodes, and clocks.

import Basics
import Membership
import NodeKit

extension DoctorCheck {
  static let network = [
    onFiles("NET-01", "own address") { facts in
      guard let node = facts.node.value, let host = try? Host(parsing: node.address) else {
        return .skip("there is no node yet")
      }
      if case .name = host { return .pass("\(node.address), a name") }
      guard !host.isLoopback, !facts.addresses.contains(host) else {
        return .pass("\(node.address) is on this machine")
      }
      if node.isAddressChosen != false, let bound = facts.boundHost, bound != host,
        bound.isUnspecified || facts.addresses.contains(bound)
      {
        return .pass("\(node.address) is not on this machine, and the agent listens on \(bound)")
      }
      return .warn(
        "no interface of this machine has \(facts.listen ?? node.address) (they have: "
          + facts.addresses.map(\.description).joined(separator: " ")
          + "), so the node waits for it. To move the node, set `address:` in "
          + "\(facts.optionsFile ?? facts.path("agent.yaml")), behind NAT also `listen:`, and "
          + "restart the agent", next: "ip -brief address")
    },
    onState("NET-02", "address in the log") { facts, _ in
      guard let node = facts.node.value, let member = facts.member else {
        return .skip("the log does not list this node yet")
      }
      let recorded = member.record.endpoints.cluster
      guard let own = try? Host(parsing: node.address),
        own == recorded.host, node.clusterPort == Int(recorded.port)
      else {
        return .warn(
          "the log says \(recorded), but this node last ran at \(node.address), port"
            + " \(node.clusterPort); the agent corrects the log when it starts",
          fix: facts.restartCommand)
      }
      return .pass("\(recorded)")
    },
    onFiles("NET-03", "ports") { facts in
      guard facts.node.value != nil else { return .skip("there is no node yet") }
      let ports = facts.ports
      if facts.agent == nil {
        guard let listener = ports.compactMap(facts.listener).first else {
          return .pass("\(list(ports)) are free")
        }
        let program = listener.pid.map { " by pid \($0) (\(listener.program ?? "?"))" } ?? ""
        return .fail(
          "port \(listener.port) is in use\(program) at \(listener.host): the agent cannot start",
          next: "ss -ltnp 'sport = :\(listener.port)'")
      }
      if facts.hasDeparted { return .skip("this node departed from its cluster") }
      let closed = ports.filter { facts.listener(on: $0) == nil }
      return closed.isEmpty
        ? .pass("the agent listens on \(list(ports))")
        : .fail("the agent runs, but does not listen on \(list(closed))", fix: facts.restartCommand)
    },
    DoctorCheck("NET-04", "other nodes' cluster API") { facts in
      connectionVerdict(facts, "cluster API") { ($0.cluster, $0.problem) }
    },
    DoctorCheck("NET-05", "other nodes' Raft port") { facts in
      if facts.isWorker { return .skip("a worker does not use it") }
      return connectionVerdict(facts, "Raft port") {
        ($0.datastore ?? $0.cluster, $0.datastoreProblem)
      }
    },
    onWorker("NET-06", "a worker's API servers") { facts in
      let unreachable = facts.apiservers.filter { $0.problem != nil }
      guard let first = unreachable.first else {
        return facts.apiservers.isEmpty
          ? .warn("none is known", next: facts.muster("status"))
          : .pass(
            "\(facts.apiservers.count) of \(facts.apiservers.count) can be reached"
              + (facts.provider.value == nil ? ", as last listed by the control plane" : ""))
      }
      let finding = unreachable.map { "\($0.address): \($0.problem ?? "")" }.joined(separator: "; ")
      let next = "curl -k https://\(first.address)/livez"
      return .problem(finding, fails: unreachable.count == facts.apiservers.count, next: next)
    },
    onFiles("NET-07", "connections from other nodes") { facts in
      if facts.isWorker { return .skip("other nodes do not connect to a worker") }
      guard !facts.peers.isEmpty else { return .skip("no other node is known") }
      let problems = facts.peers.compactMap(\.returnPathProblem)
      return problems.isEmpty
        ? .pass("no node that answers reports a problem")
        : .fail(problems.joined(separator: "; "), next: "ss -ltnp; ip -brief address")
    },
  ]

  private static func list(_ ports: [Int]) -> String {
    ports.map(String.init).joined(separator: ", ")
  }

  private static func connectionVerdict(
    _ facts: DoctorFacts, _ service: String,
    _ path: (DoctorFacts.Peer) -> (address: String, problem: DoctorFacts.ConnectionProblem?)
  ) -> Verdict {
    if let skip = facts.noAccessVerdict { return skip }
    guard !facts.peers.isEmpty else { return .skip("no other node is known") }
    let unreachable = facts.peers.filter { path($0).problem != nil }
    guard !unreachable.isEmpty else {
      return .pass("\(facts.peers.count) of \(facts.peers.count) answer with the right key")
    }
    let own = facts.node.value?.name ?? "this node"
    let finding = unreachable.map {
      "\($0.name) is not reachable from \(own): \(path($0).problem?.text ?? "")"
    }.joined(separator: "; ")
    // The nodes answer with new keys, so the network is not the problem.
    let isRebuilt = unreachable.allSatisfy { path($0).problem?.isWrongKey == true }
    if facts.isWorker, isRebuilt, unreachable.count == facts.peers.count {
      return .fail(
        "no \(service) answers: \(finding)",
        next: "if the control plane was rebuilt: \(facts.muster("leave --local")), then muster"
          + " join with a string from muster add-node there")
    }
    let next = unreachable.map { peer in
      let (host, port) = split(path(peer).address)
      return "timeout 3 bash -c '</dev/tcp/\(host)/\(port)'"
    }.joined(separator: "; ")
    // Some nodes may be down. If none answers, this node itself is probably disconnected.
    return unreachable.count == facts.peers.count
      ? .fail("no \(service) answers: \(finding)", next: next) : .warn(finding, next: next)
  }

  /// Splits `HOST:PORT` or `[HOST]:PORT`.
  private static func split(_ address: String) -> (host: Substring, port: Substring) {
    guard let colon = address.lastIndex(of: ":") else { return (address[...], "") }
    let host = address[..<colon].drop { $0 == "[" }
    return (host.last == "]" ? host.dropLast() : host, address[address.index(after: colon)...])
  }

  static let clock = [
    DoctorCheck("CLK-01", "clock against recorded time") { facts in
      // muster did not exist before 2025, but a machine without a hardware clock starts in 1970.
      if facts.now < Timestamp(seconds: 1_735_689_600) {
        return .fail("it says \(facts.now.rfc3339)", fix: "timedatectl set-ntp true")
      }
      return facts.withState { state in
        let last = state.lastTime
        let ahead = (last - facts.now).wholeSeconds
        return ahead <= 10
          ? .pass("the last event is from \(last.rfc3339)")
          : .warn(
            "the last event is from \(last.rfc3339), \(ahead) s ahead of this clock: this clock is"
              + " slow, or the leader's was fast. If the clocks are right now, do nothing: new"
              + " events keep that time until the clocks have passed it",
            next: "timedatectl status")
      }
    },
    onFiles("CLK-02", "clock against the other nodes'") { facts in
      let known = facts.peers.compactMap { peer in
        peer.clockOffset.map { offset in
          (name: peer.name, offset: offset, certain: max(.zero, offset.magnitude - peer.clockError))
        }
      }
      guard let worst = known.max(by: { $0.certain < $1.certain }) else {
        return .skip("no other node reported its time")
      }
      let finding =
        "the clock of \(worst.name) is \(worst.offset.wholeMilliseconds) ms ahead of this one"
      if worst.certain > .seconds(1) {
        return .problem(finding, fails: worst.certain > .seconds(5), next: "timedatectl status")
      }
      return .pass("within 1 s of \(known.count) others")
    },
    DoctorCheck("CLK-03", "clock synchronization") { facts in
      switch facts.isClockSynchronized {
      case true?: .pass("systemd-timesyncd has synchronized it")
      case false?:
        .warn("systemd-timesyncd has not synchronized it", fix: "timedatectl set-ntp true")
      case nil: .skip("systemd-timesyncd is not in use")
      }
    },
  ]
}

extension DoctorFacts {
  /// The ports on which this node's agent must listen.
  var ports: [Int] {
    guard let node = node.value else { return [] }
    if node.role == .worker { return [node.clusterPort] + (hasProxy ? [node.apiserverPort] : []) }
    if node.isArbiter == true { return [node.clusterPort, node.datastorePort] }
    // A real API server, with another address or port, may replace the embedded one.
    let recorded = member?.record.endpoints.apiserver
    let isEmbedded =
      recorded.map {
        $0.host.description == node.address && Int($0.port) == node.apiserverPort
      } ?? true
    return [node.clusterPort, node.datastorePort] + (isEmbedded ? [node.apiserverPort] : [])
  }

  /// Returns the process that listens on the port, at an address that this node uses.
  func listener(on port: Int) -> ListeningPort? {
    let atPort = listeners.filter { $0.port == port }
    guard let bound = boundHost, !bound.isUnspecified else { return atPort.first }
    var hosts = ["\(bound)", "0.0.0.0", "::"] + (isWorker ? ["127.0.0.1", "::1"] : [])
    // A name stands for one of the machine's addresses.
    if case .name = bound { hosts += addresses.map(\.description) }
    return atPort.first { hosts.contains($0.host) }
  }

  /// The address by which others know this node.
  var ownHost: Host? { node.value.flatMap { try? Host(parsing: $0.address) } }

  /// The address to which its agent binds.
  var boundHost: Host? { listen.flatMap { try? Host(parsing: $0) } ?? ownHost }
}
