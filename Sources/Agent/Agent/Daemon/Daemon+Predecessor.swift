// Runs on the first node of a cluster that continued another one's history. It looks for machines
// that still run as members of the old cluster, tells them of the new one, and invites the workers.

import AgentAPI
import FoundationEssentials
import Logging
import Membership
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Projections
import Replication
import Synchronization

/// What a node knows of clusters that succeed others. In memory only, since peers repeat it.
struct SuccessionState: Sendable {
  /// Nanoseconds for which a machine counts as running after an answer.
  static let expiry: UInt64 = 60_000_000_000
  /// Machines of the old cluster, and when each last answered.
  var running: [String: UInt64] = [:]
  /// The cluster that succeeds this one, and when that information expires.
  var successor: (notice: SuccessionNotice, end: UInt64)?
  /// Invited workers: how often, and when each may be invited again.
  var invited: [String: (count: Int, next: UInt64)] = [:]

  /// Returns whether to invite that worker now. The pauses grow, since each invitation is an event
  /// in the log.
  mutating func mayInvite(_ name: String, now: UInt64) -> Bool {
    let (count, next) = invited[name] ?? (0, 0)
    guard now >= next else { return false }
    invited[name] = (count + 1, now + 15_000_000_000 << UInt64(min(count, 8)))
    return true
  }
}

extension Daemon {
  /// Alerts from live observation, which the log does not contain.
  var alerts: [Alert] {
    guard case .controlPlane(let node) = mode else { return [] }
    return successionAlerts(node.appliedState.directory) + node.appliedState.duplicateAlerts
      + componentAlerts.withLock { $0.current(at: MonotonicClock.now()) } + rivals.withLock { $0 }
      + (servers.withLock { $0.observer }?.alerts ?? [])
  }

  private func successionAlerts(_ directory: MemberDirectory) -> [Alert] {
    let cluster = file.cluster
    // Machines that have joined this cluster must not be told to leave it.
    let members = Set(directory.members.map(\.cluster.description))
    let joined = Set(
      predecessor.withLock { $0?.machines ?? [] }.filter { members.contains($0.address) }
        .map(\.name))
    let (running, successor) = successions.withLock { known in
      let now = MonotonicClock.now()
      return (
        known.running.filter { now < $0.value + SuccessionState.expiry && !joined.contains($0.key) }
          .keys.sorted(),
        known.successor.flatMap { now < $0.end ? $0.notice : nil }
      )
    }
    // This node may have joined the new cluster meanwhile.
    var alerts = successor.flatMap { $0.proof.source == cluster ? [$0.alert] : nil } ?? []
    if let alert = predecessor.withLock({ $0 })?.alert(running: running) { alerts.append(alert) }
    return alerts
  }

  /// Notifies machines of the old cluster for as long as this control-plane node runs.
  func startNotifyingPredecessor(_ node: ControlPlane) {
    guard let succession = (try? Succession.load(directory)) ?? nil,
      succession.proof.cluster == file.cluster
    else { return predecessor.withLock { $0 = nil } }
    predecessor.withLock { $0 = succession }
    let ownAddress = settings.clusterAddress.description
    let machines = succession.machines.filter { $0.address != ownAddress }
    Task {
      var nextNotice = [UInt64](repeating: 0, count: machines.count)
      while case .controlPlane(let current) = mode, current === node, !node.appliedState.isClosed {
        // Notified machines send requests back, so the cluster servers must run.
        guard !servers.withLock({ $0.cluster.isEmpty }) else {
          try? await Task.sleep(for: .milliseconds(50))
          continue
        }
        let now = MonotonicClock.now()
        // A rejected peer connection may come from one of these machines.
        let hasRejectedConnection = node.appliedState.takeRejectedConnection()
        let dueMachines = machines.indices.filter { index in
          nextNotice[index] <= now
            || hasRejectedConnection && machines[index].isControlPlane
              && !isRunning(machines[index], now)
        }
        for result in await tell(dueMachines.map { machines[$0] }, succession.proof) {
          nextNotice[dueMachines[result.place]] =
            now + (result.isRunning ? 20_000_000_000 : 10_000_000_000)
        }
        try? await Task.sleep(for: .seconds(1))
      }
    }
  }

  private func isRunning(_ machine: Succession.FormerMember, _ now: UInt64) -> Bool {
    successions.withLock { $0.running[machine.name] }.map { now < $0 + 20_000_000_000 } ?? false
  }

  /// Notifies machines, at most 16 at a time.
  private func tell(
    _ machines: [Succession.FormerMember], _ proof: SuccessionProof
  ) async -> [(place: Int, isRunning: Bool)] {
    await withTaskGroup(of: (place: Int, isRunning: Bool).self) { group in
      var found: [(place: Int, isRunning: Bool)] = []
      for (place, machine) in machines.enumerated() {
        if place >= 16, let next = await group.next() { found.append(next) }
        group.addTask { (place, await self.tell(machine, proof)) }
      }
      for await next in group { found.append(next) }
      return found
    }
  }

  /// Notifies a machine, and invites it if it is a worker that wants to move.
  /// - Returns: whether it still runs as a member of the old cluster.
  private func tell(_ machine: Succession.FormerMember, _ proof: SuccessionProof) async -> Bool {
    guard let address = Address(machine.address), let key = Digest(machine.key) else {
      return false
    }
    var notice = SuccessionNotice(
      proof: proof, name: settings.name, address: settings.clusterAddress.description)
    do {
      if try await send(notice, to: address, key).wantsInvitation {
        let now = MonotonicClock.now()
        guard successions.withLock({ $0.mayInvite(machine.name, now: now) }) else { return false }
        notice.connection = try await invitation()
        _ = try await send(notice, to: address, key)
        logger.info("\(machine.name), a worker of cluster \(proof.source), was invited")
        return false
      }
    } catch let failure as Failure
      where [.identity, .unreachable, .timedOut].contains(failure.exitCode)
    {
      // With another key, the machine has left the old cluster.
      if failure.exitCode == .identity { successions.withLock { $0.running[machine.name] = nil } }
      return false
    } catch {
      // An earlier version does not know this request, but still runs.
      logger.debug("\(machine.name) did not accept the notice of this cluster: \(error)")
    }
    let now = MonotonicClock.now()
    let previous = successions.withLock { $0.running.updateValue(now, forKey: machine.name) }
    if previous == nil {
      logger.warning(
        """
        \(machine.name) still runs as a member of cluster \(proof.source), whose history this one \
        continues
        """)
    }
    return true
  }

  private func send(
    _ notice: SuccessionNotice, to address: Address, _ key: Digest
  ) async throws -> SuccessionAnswer {
    let answer = try await client.call(
      .POST, "/v1/succession", at: address, key: key, body: try JSON.encode(notice),
      timeout: .seconds(5))
    return try JSON.decode(SuccessionAnswer.self, answer)
  }

  /// Returns a connection string that admits one worker.
  private func invitation() async throws -> String {
    let invitation = try await invite(
      InvitationRequest(
        command: CommandID.generate().description, uses: 1, ttlSeconds: 600, role: "worker",
        token: nil), actor: settings.name, timeout: .seconds(10))
    return "\(settings.clusterAddress)/\(invitation.workerToken ?? "")/\(invitation.check)"
  }
}

extension Succession {
  /// Returns the alert about machines that still run in the old cluster; nil if there are none.
  func alert(running: [String]) -> Alert? {
    guard !running.isEmpty else { return nil }
    // Workers follow only a proof that a node of their control plane has signed.
    let isSigned = proof.isSigned(byOneOf: Set(machines.compactMap { Digest($0.key) }))
    let workers = machines.filter { isSigned && !$0.isControlPlane }.map(\.name)
    let others = running.filter { !workers.contains($0) }
    let fix =
      others.isEmpty
      ? "wait: workers join by themselves two minutes after they lost their old control plane"
      : "muster leave --local on \(joinedList(others, "and")), then muster join there with a "
        + "string from muster add-node here; to keep cluster \(proof.source) instead, stop this "
        + "agent"
    let verb = running.count == 1 ? "still runs as a member" : "still run as members"
    return Alert(
      kind: Alert.predecessor,
      text: "\(joinedList(running, "and")) \(verb) of cluster \(proof.source), whose history this "
        + "one (\(proof.cluster)) continues", fix: fix)
  }
}

extension SuccessionNotice {
  /// The alert that members of the old cluster show.
  var alert: Alert {
    Alert(
      kind: Alert.successor,
      text: "cluster \(proof.source) went on as another cluster, \(proof.cluster), which \(name)"
        + " (\(address)) began with its history up to index \(proof.index): what changes here does"
        + " not reach it",
      fix: "keep one of the two: for cluster \(proof.cluster), muster leave --local here, then"
        + " muster join with a string of muster add-node on \(name); for this one, stop the agent"
        + " of \(name)")
  }
}
