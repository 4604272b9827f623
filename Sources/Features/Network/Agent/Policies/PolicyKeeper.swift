import Basics
import FeatureKit
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import PodNetwork
import Projections
import Rules

/// Keeps the NetworkPolicies in force on this machine, and lets a new pod start once it is guarded.
struct PolicyKeeper: Keeper {
  let condition = ConditionID.policyRules
  let duty = "enforce the NetworkPolicies"
  let components: any ComponentAccess
  let firewall: any PolicyFirewall
  /// What has come from the control plane.
  let policy: Shared<NodePolicy?>
  let starting: StartingPods
  /// Tells Kubernetes the addresses of a pod.
  let publish: @Sendable (NodePolicy.BoundPod) async throws -> Void
  var state = State()
  /// The requests of `publish`, for which no pass waits, and the UIDs of their pods.
  private let requests = OwnedTasks()
  private let writing = Shared<Set<String>>([])

  /// How often the table is checked: the kernel must have it, and drop what it forbids.
  private static let checkInterval = Duration.seconds(3)

  /// What this keeper has done to the machine.
  struct State {
    var pods: [String: LocalPod] = [:]
    /// Empty once the table is gone; nil if that is not known.
    var table: String?
    var nextCheck = Instant.zero
    /// The checks in a row that the table has failed.
    var failedChecks = 0
    /// Whether another program has changed the table since the last check.
    var wasEdited = false
  }

  var signals: [VersionSignal] { [components.changes, starting.work, firewall.changes] }

  func alert(about reason: String, on node: String) -> Alert {
    .aboutPolicies(condition, on: node, "are not in force on \(node), so no pod starts: \(reason)")
  }

  /// The rules stay.
  func stop() async { await requests.stop() }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let requirements = await components.networkRequirements
    guard let ranges = requirements.ranges, requirements.hasPolicies else {
      // While the settings are not known, the rules stay.
      if requirements.isWanted != nil { try await removeRules() }
      return pass.skip()
    }
    for pod in try await enforce(policy.value, in: ranges.whole, pass) { correct(pod, pass.logger) }
    if state.failedChecks > 1 {
      let text = "do not guard the pods on \(pass.node): something keeps changing or bypassing them"
      pass.report(.aboutPolicies(condition, on: pass.node, text))
    }
    pass.again(after: Self.checkInterval)
  }

  private mutating func removeRules() async throws {
    // The note may have gone with the network, while a pass loaded the table.
    if state.table?.isEmpty == false { try await firewall.unload() }
    try await firewall.remove()
    state = State()
  }

  /// - Returns: the pods whose addresses Kubernetes has to be told.
  private mutating func enforce(
    _ policy: NodePolicy?, in ranges: [AddressRange], _ pass: KeeperPass
  )
    async throws -> [NodePolicy.BoundPod]
  {
    let waiting = starting.waiting
    guard let policy else {
      if try firewall.hasPolicies == true, try await !hasUsableTable() {
        try await firewall.load(PolicyTable(NodePolicy(), for: [], in: ranges).text)
      }
      if try firewall.hasPolicies == false { starting.release(Array(waiting.values)) }
      return []
    }
    guard policy.isActive else {
      if state.table != "", try firewall.hasPolicies == true { try await firewall.unload() }
      if try firewall.hasPolicies != false { try firewall.note(hasPolicies: false) }
      state = State(table: "")
      starting.release(Array(waiting.values))
      return []
    }
    for pod in waiting.values where state.pods[pod.sandbox] == nil {
      for address in pod.addresses { try await firewall.forgetConnections(of: address[0]) }
    }
    state.pods = try await firewall.pods(known: state.pods.merging(waiting) { _, new in new })
    let pods = Array(state.pods.values)
    try await load(PolicyTable(policy, for: pods, in: ranges).text, pass)
    starting.release(waiting.values.filter(policy.knows))
    return policy.corrections(for: pods, starting: Set(waiting.keys))
  }

  /// The table of the last agent is better than a closed one, unless somebody has edited it.
  private func hasUsableTable() async throws -> Bool {
    guard firewall.damage != .edited else { return false }
    return try await firewall.isLoaded()
  }

  private mutating func load(_ table: String, _ pass: KeeperPass) async throws {
    // The note comes first, so that no pod starts if the table fails. A full disk stops neither.
    let noted = Result {
      if try firewall.hasPolicies != true { try firewall.note(hasPolicies: true) }
    }
    let damage = firewall.damage
    if damage == .edited, state.table?.isEmpty == false { state.wasEdited = true }
    if table == state.table, pass.clock.now >= state.nextCheck {
      do { try await check(pass) } catch {
        // A table that cannot be read may be gone.
        try await firewall.load(table)
        throw error
      }
      state.nextCheck = pass.clock.now + Self.checkInterval
    }
    if table != state.table || damage != nil {
      state.table = nil
      try await firewall.load(table)
      state.table = table
    }
    try noted.get()
  }

  /// Has a table loaded again that was edited, is gone, or has no effect.
  private mutating func check(_ pass: KeeperPass) async throws {
    let wasEdited = exchange(&state.wasEdited, with: false)
    if !wasEdited, try await firewall.isLoaded(), await !firewall.leaks() {
      state.failedChecks = 0
      return
    }
    if state.failedChecks == 0 {
      pass.logger.warning(
        "something has changed the rules of the NetworkPolicies; they are restored")
    }
    state.failedChecks += 1
    state.table = nil
  }

  private func correct(_ pod: NodePolicy.BoundPod, _ logger: Logger) {
    guard writing.withLock({ $0.insert(pod.uid).inserted }) else { return }
    requests.start {
      do { try await publish(pod) } catch {
        logger.debug("the address of \(pod.namespace)/\(pod.name) is left to its kubelet: \(error)")
      }
      _ = writing.withLock { $0.remove(pod.uid) }
    }
  }
}
