import AgentAPI
import Logging
import Membership
import NetworkPolicies
import NodeRuntime
import Platform
import PodNetwork
import Projections

/// Keeps the NetworkPolicies in force on this machine, and lets a new pod start once it is guarded.
struct PolicyKeeper: Sendable {
  let name: String
  let firewall: any PolicyFirewall
  let starting: StartingPods
  /// Waits for rules that differ from a version; nil if none come for a while.
  let poll: @Sendable (String) async throws -> PolicyUpdate?
  /// Tells Kubernetes the addresses of a pod.
  let publish: @Sendable (NodePolicy.BoundPod) async throws -> Void
  let alert: Shared<Alert?>
  let clock: any ServiceClock
  let logger: Logger

  /// How often the table is checked: the kernel must have it, and drop what it forbids.
  private static let checkInterval = Duration.seconds(3)
  private static let retryInterval = Duration.milliseconds(500)
  /// A restart of the only API server takes less.
  private static let toleratedSilence = Duration.seconds(25)

  /// What has come from the control plane.
  private struct News {
    var policy: NodePolicy?
    var failure: (since: Duration, reason: String)?
  }

  /// What this keeper has done to the machine.
  private struct State {
    var pods: [String: LocalPod] = [:]
    /// Empty once the table is gone; nil if that is not known.
    var table: String?
    var nextCheck = Duration.zero
    /// The checks in a row that the table has failed.
    var failedChecks = 0
  }

  /// Runs until its task is cancelled. The rules stay.
  /// - Parameter ranges: those of all pods.
  func keep(in ranges: [AddressRange]) async {
    let news = Shared(News())
    let writing = Shared<Set<String>>([])
    var state = State()
    await withDiscardingTaskGroup { tasks in
      tasks.addTask { await follow(into: news) }
      while !Task.isCancelled {
        let version = starting.work.version
        let latest = news.value
        do {
          for pod in try await enforce(latest.policy, in: ranges, &state)
          where writing.withLock({ $0.insert(pod.uid).inserted }) {
            tasks.addTask { await correct(pod, among: writing) }
          }
          alert.replace(by: leak(state) ?? silence(latest))
        } catch {
          state.table = nil
          alert.replace(by: problem("are not in force on \(name), so no pod starts: \(error)"))
        }
        await clock.wait(for: starting.work, above: version, atMost: Self.checkInterval)
      }
    }
    alert.replace(by: nil)
  }

  private func follow(into news: Shared<News>) async {
    var version = ""
    while !Task.isCancelled {
      do {
        // After a failure it asks for all, so that the next node answers at once.
        let update = try await poll(news.value.failure == nil ? version : "")
        version = update?.version ?? version
        news.withLock { $0 = News(policy: update?.policy ?? $0.policy) }
        starting.work.raise()
      } catch {
        logger.debug("the NetworkPolicies are not followed: \(error)")
        let now = clock.time
        news.withLock { $0.failure = ($0.failure?.since ?? now, "\(error)") }
        await clock.sleep(Self.retryInterval)
      }
    }
  }

  /// - Returns: the pods whose addresses Kubernetes has to be told.
  private func enforce(_ policy: NodePolicy?, in ranges: [AddressRange], _ state: inout State)
    async throws -> [NodePolicy.BoundPod]
  {
    let waiting = starting.waiting
    guard let policy else {
      // The table of the last agent is better than a closed one.
      if firewall.hasPolicies == true, try await !firewall.isLoaded() {
        try await firewall.load(PolicyTable(NodePolicy(), for: [], in: ranges).text)
      }
      if firewall.hasPolicies == false { starting.release(Array(waiting.values)) }
      return []
    }
    guard policy.isActive else {
      if state.table != "", firewall.hasPolicies == true { try await firewall.unload() }
      if firewall.hasPolicies != false { try firewall.note(hasPolicies: false) }
      state = State(table: "")
      starting.release(Array(waiting.values))
      return []
    }
    for pod in waiting.values where state.pods[pod.sandbox] == nil {
      for address in pod.addresses { try await firewall.forgetConnections(of: address[0]) }
    }
    state.pods = try firewall.pods(known: state.pods.merging(waiting) { _, new in new })
    let pods = Array(state.pods.values)
    try await load(PolicyTable(policy, for: pods, in: ranges).text, &state)
    starting.release(waiting.values.filter(policy.knows))
    return policy.corrections(for: pods, starting: Set(waiting.keys))
  }

  private func load(_ table: String, _ state: inout State) async throws {
    // The note comes first, so that no pod starts if the table fails. A full disk stops neither.
    let noted = Result { if firewall.hasPolicies != true { try firewall.note(hasPolicies: true) } }
    if table == state.table, clock.time >= state.nextCheck {
      state.nextCheck = clock.time + Self.checkInterval
      try await check(&state)
    }
    if table != state.table {
      try await firewall.load(table)
      state.table = table
    }
    try noted.get()
  }

  /// Has a table loaded again that is gone, or has no effect.
  private func check(_ state: inout State) async throws {
    if try await firewall.isLoaded(), await !firewall.leaks() {
      state.failedChecks = 0
      return
    }
    if state.failedChecks == 0 {
      logger.warning("something has changed the rules of the NetworkPolicies; they are restored")
    }
    state.failedChecks += 1
    state.table = nil
  }

  private func correct(_ pod: NodePolicy.BoundPod, among writing: Shared<Set<String>>) async {
    do { try await publish(pod) } catch {
      logger.debug("the address of \(pod.namespace)/\(pod.name) is left to its kubelet: \(error)")
    }
    _ = writing.withLock { $0.remove(pod.uid) }
  }

  private func leak(_ state: State) -> Alert? {
    guard state.failedChecks > 1 else { return nil }
    return problem("do not guard the pods on \(name): something keeps changing or bypassing them")
  }

  private func silence(_ news: News) -> Alert? {
    guard let (since, reason) = news.failure, clock.time - since > Self.toleratedSilence else {
      return nil
    }
    return problem("do not reach \(name), so its rules may be outdated: \(reason)")
  }

  private func problem(_ text: String) -> Alert {
    Alert(
      kind: Alert.kubernetes, text: "\(Alert.policies) \(text)", fix: "on \(name): muster doctor")
  }
}
