import Components
import Hooks
import Logging
import Membership
import NodeOptions
import NodeRuntime
import Platform
import Projections
import Replication

/// Says which pods wait for a fence. While this node leads, it also moves traffic and pods off the
/// machines that are down, and runs the operator's hook.
struct OutageResponder: NodeService {
  let log: any ClusterLog
  let isLeading: @Sendable () -> Bool
  let memory: FailoverMemory
  let nodes: NodeWatch
  /// Returns the claims whose data is on a node.
  let claims: @Sendable (String) -> [String]
  let api: KubernetesAccess
  let record: @Sendable (FailoverEvent) async throws -> Void
  let clock: any ServiceClock

  func run() async {
    await withDiscardingTaskGroup { tasks in
      var followed: Set<UInt64> = []
      repeat {
        let version = log.applied.version
        let cluster = await log.cluster()
        let outages = cluster.setup.failover.outages
        for (id, outage) in outages where !followed.contains(outage.index) {
          tasks.addTask { await follow(id, outage.index) }
        }
        followed = Set(outages.values.map(\.index))
        if isLeading() { await liftFences(in: cluster) }
        await clock.wait(for: log.applied, above: version, atMost: .seconds(2))
      } while await clock.sleep(.milliseconds(100))
    }
  }

  private func liftFences(in cluster: Cluster) async {
    func isFenced(_ name: String, in cluster: Cluster) -> Bool {
      cluster.node(named: name).flatMap { cluster.setup.failover.outages[$0.id]?.fence } != nil
    }
    for name in nodes.fenced where !isFenced(name, in: cluster) {
      try? await api.with {
        try await $0.liftFence(of: name) {
          await log.confirm(within: .seconds(1)) ? !isFenced(name, in: await log.cluster()) : false
        }
      }
    }
  }

  /// Returns when the outage is over.
  private func follow(_ id: NodeID, _ index: UInt64) async {
    let key = "outage \(index)"
    defer { memory.alerts.withLock { $0[key] = nil } }
    let start = clock.time
    var (hookDue, hookProblem): (Duration, String?) = (start + OutageWatch.grace, nil)
    var (due, last): (Duration, KubernetesClient.Response?) = (.zero, nil)
    repeat {
      let cluster = await log.cluster()
      guard let outage = cluster.setup.failover.outages[id], outage.index == index,
        let member = cluster.node(id)
      else { return }
      let response = response(to: outage, of: id, in: cluster, after: clock.time - start)
      guard response != last || clock.time >= due || response == .fence && isAlive(id) else {
        continue
      }
      guard let pods = try? await respond(response, to: member, outage) else { continue }
      (last, due) = (response, clock.time + .seconds(response == .fence && !pods.areGone ? 1 : 10))
      let waiting = outage.fence == nil && cluster.setup.failsOver ? pods.waiting : []
      let alerts = Self.alerts(waiting, on: member, hookProblem) + stranded(on: member)
      memory.alerts.withLock { $0[key] = alerts }
      if pods.areGone, let fence = outage.fence, isAlive(id) {
        try? await record(.up(id, fence: fence))
      }
      if response == .replace, !waiting.isEmpty, clock.time >= hookDue,
        let hook = FenceHook(api.context.directory)
      {
        hookProblem = await run(hook, for: member, outage)
        (hookDue, due) = (clock.time + .seconds(30), .zero)
      }
    } while await clock.sleep(.milliseconds(500))
  }

  private func isAlive(_ id: NodeID) -> Bool {
    memory.signs.withLock { $0.isAlive(id, at: clock.time) }
  }

  private func response(to outage: Outage, of id: NodeID, in cluster: Cluster, after age: Duration)
    -> KubernetesClient.Response
  {
    guard isLeading() else { return .look }
    guard outage.fence == nil else { return .fence }
    guard cluster.setup.failsOver, !OutageWatch.mayBeAway(id, in: cluster), !isAlive(id) else {
      return .look
    }
    return age < OutageWatch.grace ? .divert : .replace
  }

  private func respond(_ response: KubernetesClient.Response, to member: Member, _ outage: Outage)
    async throws -> StrandedPods
  {
    try await api.with { client in
      try await client.respond(response, to: member.name, claims: claims(member.name)) {
        guard await log.confirm(within: .seconds(1)) else { return false }
        return await log.cluster().setup.failover.outages[member.id] == outage
          && (outage.fence != nil || !isAlive(member.id))
      }
    }
  }

  /// Returns why the machine is not fenced; nil if it is.
  private func run(_ hook: FenceHook, for member: Member, _ outage: Outage) async -> String? {
    let logger = api.context.logger
    logger.notice("\(hook.path) is to switch \(member.name) off")
    let limit = Duration.seconds(api.context.settings.hookTimeout)
    if let problem = await hook.run(for: member, limit: limit) {
      logger.warning("\(hook.path) has not switched \(member.name) off: \(problem)")
      return "\(hook.path) failed: \(problem)"
    }
    do { try await record(.fenced(member.id, outage: outage.index)) } catch { return "\(error)" }
    return nil
  }

  private func stranded(on member: Member) -> [Alert] {
    guard case let local = claims(member.name), !local.isEmpty else { return [] }
    let text = "\(member.name) is down, and has the only copy of the data of \(shortList(local))"
    return [Alert(kind: Alert.failover, text: text, fix: "bring \(member.name) back")]
  }

  private static func alerts(_ pods: [String], on member: Member, _ problem: String?) -> [Alert] {
    guard !pods.isEmpty else { return [] }
    let command = "muster fence \(member.name)"
    return [
      Alert(
        kind: Alert.failover,
        text: "\(shortList(pods)) cannot run elsewhere until \(member.name) is known to be off"
          + (problem.map { " (\($0))" } ?? "") + ". If it is: \(command)", fix: command)
    ]
  }
}
