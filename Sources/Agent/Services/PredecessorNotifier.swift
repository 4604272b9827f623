import Basics
import Logging
import Membership
import NodeKit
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
    var nextNotice = [Instant](repeating: .zero, count: machines.count)
    repeat {
      let now = clock.now
      // A rejected peer connection may come from one of these machines.
      let hasRejectedConnection = takeRejectedConnection()
      let dueMachines = machines.indices.filter { index in
        nextNotice[index] <= now
          || hasRejectedConnection && machines[index].isControlPlane
            && !isRunning(machines[index], now)
      }
      for (index, isRunning) in await tell(dueMachines, of: machines) {
        nextNotice[index] = now + .seconds(isRunning ? 20 : 10)
      }
    } while await clock.sleep(.seconds(1))
  }

  func stop() async { state.withLock { $0.predecessor = nil } }

  private func isRunning(_ machine: Succession.FormerMember, _ now: Instant) -> Bool {
    state.withLock { $0.running[machine.name] }.map { now < $0 + .seconds(20) } ?? false
  }

  /// Notifies the machines at these indexes, at most 16 at a time. Returns which of them still run.
  private func tell(_ due: [Int], of machines: [Succession.FormerMember]) async -> [Int: Bool] {
    await withTaskGroup(of: (Int, Bool).self) { group in
      var found: [Int: Bool] = [:]
      for (count, index) in due.enumerated() {
        if count >= 16, let (done, isRunning) = await group.next() { found[done] = isRunning }
        group.addTask { (index, await tell(machines[index])) }
      }
      return await group.reduce(into: found) { $0[$1.0] = $1.1 }
    }
  }

  /// Notifies a machine, and invites it if it is a worker that wants to move.
  /// - Returns: whether it still runs as a member of the old cluster.
  private func tell(_ machine: Succession.FormerMember) async -> Bool {
    guard let theirs = Address(machine.address), let key = Digest(machine.key) else { return false }
    let node = NodeAddress(machine.name, at: theirs, key: key)
    let proof = predecessor.proof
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
      // A request that was cancelled says nothing about the machine.
      if Task.isCancelled { return false }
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
