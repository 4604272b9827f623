import AgentAPI
import Logging
import Membership
import NodeRuntime
import Platform

/// Runs on the first node of a cluster that continued another one's history. It looks for machines
/// that still run as members of the old cluster, tells them of the new one, and invites the
/// workers.
struct PredecessorNotifier: NodeService {
  let predecessor: Succession
  /// This node's name and cluster address.
  let name: String
  let address: Address
  let state: Shared<SuccessionState>
  let isListening: @Sendable () -> Bool
  /// Returns whether a peer's connection was rejected since the last call.
  let takeRejectedConnection: @Sendable () -> Bool
  /// Returns a connection string that admits one worker.
  let invitation: @Sendable () async throws -> String
  let client: any NodeCaller
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    state.withLock { $0.predecessor = predecessor }
    // Notified machines send requests back.
    while !isListening() { guard await clock.sleep(.milliseconds(50)) else { return } }
    let machines = predecessor.machines.filter { $0.address != address.description }
    var nextNotice = [UInt64](repeating: 0, count: machines.count)
    repeat {
      let now = clock.now
      // A rejected peer connection may come from one of these machines.
      let hasRejectedConnection = takeRejectedConnection()
      let dueMachines = machines.indices.filter { index in
        nextNotice[index] <= now
          || hasRejectedConnection && machines[index].isControlPlane
            && !isRunning(machines[index], now)
      }
      for result in await tell(dueMachines.map { machines[$0] }) {
        nextNotice[dueMachines[result.place]] =
          now + (result.isRunning ? 20_000_000_000 : 10_000_000_000)
      }
    } while await clock.sleep(.seconds(1))
  }

  func stop() async { state.withLock { $0.predecessor = nil } }

  private func isRunning(_ machine: Succession.FormerMember, _ now: UInt64) -> Bool {
    state.withLock { $0.running[machine.name] }.map { now < $0 + 20_000_000_000 } ?? false
  }

  /// Notifies machines, at most 16 at a time.
  private func tell(
    _ machines: [Succession.FormerMember]
  ) async -> [(place: Int, isRunning: Bool)] {
    await withTaskGroup(of: (place: Int, isRunning: Bool).self) { group in
      var found: [(place: Int, isRunning: Bool)] = []
      for (place, machine) in machines.enumerated() {
        if place >= 16, let next = await group.next() { found.append(next) }
        group.addTask { (place, await tell(machine)) }
      }
      for await next in group { found.append(next) }
      return found
    }
  }

  /// Notifies a machine, and invites it if it is a worker that wants to move.
  /// - Returns: whether it still runs as a member of the old cluster.
  private func tell(_ machine: Succession.FormerMember) async -> Bool {
    guard let theirs = Address(machine.address), let key = Digest(machine.key) else { return false }
    let (node, proof) = (NodeAddress(machine.name, at: theirs, key: key), predecessor.proof)
    var notice = SuccessionNotice(proof: proof, name: name, address: address.description)
    do {
      if try await client.call(API.succession(notice), at: node, timeout: .seconds(5))
        .wantsInvitation
      {
        let now = clock.now
        guard state.withLock({ $0.mayInvite(machine.name, now: now) }) else { return false }
        notice.connection = try await invitation()
        try await client.call(API.succession(notice), at: node, timeout: .seconds(5))
        logger.info("\(machine.name), a worker of cluster \(proof.source), was invited")
        return false
      }
    } catch let failure as Failure
      where failure.exitCode.mayPass || failure.exitCode == .identity
    {
      // With another key, the machine has left the old cluster.
      if failure.exitCode == .identity { state.withLock { $0.running[machine.name] = nil } }
      return false
    } catch {
      // An earlier version does not know this request, but still runs.
      logger.debug("\(machine.name) did not accept the notice of this cluster: \(error)")
    }
    let now = clock.now
    let previous = state.withLock { $0.running.updateValue(now, forKey: machine.name) }
    if previous == nil {
      logger.warning(
        """
        \(machine.name) still runs as a member of cluster \(proof.source), whose history this one \
        continues
        """)
    }
    return true
  }
}
