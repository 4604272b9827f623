import Basics
import FeatureKit
import Kubernetes
import Logging
import Platform
import PodNetwork
import Projections

/// Has kube-proxy write its rules anew after a foreign write to the firewall.
///
/// A running kube-proxy writes only what it has changed itself, and a new one writes everything. So
/// it is restarted if the firewall was reloaded. Its rules stay meanwhile. Chains are deleted only
/// if a trial has shown harm: a dead Service, or chains that portmap cannot list.
struct ServiceRulesKeeper: Keeper {
  let condition: ConditionID = "service-rules"
  let duty = "keep the rules of Services"
  private let components: any ComponentAccess
  private let shared: NetworkExchange

  private static let interval = Duration.seconds(5)
  /// A reload between the start of kube-proxy and the next pass is left to the probes.
  private static let startInterval = Duration.seconds(1)

  /// The tables at the last pass, and the kube-proxy that ran then.
  private var last: (process: Int32, tables: ServiceTables?)?
  private var pacing = RepairPacing()
  /// Whether portmap's chains are to be tried: they may have changed, or they failed last time.
  private var doubtsHostPorts = false
  /// Until when the next process is expected.
  private var endOfRestart = Instant.zero

  init(components: any ComponentAccess, shared: NetworkExchange) {
    self.components = components
    self.shared = shared
  }

  var signals: [VersionSignal] { [components.readiness, shared.deadServiceChanges] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    // A node on loopback shares its machine.
    guard !components.node.address.isLoopback else { return pass.skip() }
    pass.again(after: Self.interval)
    guard let process = await components.kubeProxyProcess else {
      if pass.clock.now < endOfRestart { pass.again(after: Self.startInterval) }
      return pass.skip()
    }
    let tables = try await ServiceTables.current()
    let before = last?.process == process ? last?.tables : nil
    let isReloaded = before.map { tables?.wereReloaded(since: $0) == true } ?? false
    if isReloaded { shared.reloads.withLock { $0 += 1 } }
    // A reload before the first pass of a process, as at a boot, goes unseen.
    if last?.process != process || isReloaded { doubtsHostPorts = true }
    if doubtsHostPorts { doubtsHostPorts = try await tables?.blockHostPorts() ?? false }
    let harm: String? =
      shared.hasDeadService
      ? "a Service does not answer"
      : doubtsHostPorts ? "iptables cannot read the chains of hostPorts" : nil
    let cause = harm ?? (isReloaded ? "the firewall was reloaded" : nil)
    if cause != nil, try await !canRestart(with: tables) {
      last = (process, tables)
      if let harm { pass.report(Self.alert(condition, on: pass.node, withoutRestartFor: harm)) }
      return
    }
    last = (process, tables)
    let step = pacing.step(isHarmed: harm != nil, reloads: shared.reloads.value, at: pass.clock.now)
    if step == .giveUp, let harm {
      pass.report(RepairPacing.alert(condition, on: pass.node, givingUp: harm))
    }
    guard let cause, step == .repair || isReloaded else { return }
    var failure: (any Error)?
    do {
      if step == .repair {
        try await tables?.removeUnreadableChains()
        try await tables?.removeEmptiedTables()
      }
    } catch {
      failure = error
    }
    await restart(because: cause, &pass)
    if let failure { throw failure }
  }

  /// Returns false if another program's rule would end a new kube-proxy. The running one goes on.
  private func canRestart(with tables: ServiceTables?) async throws -> Bool {
    guard let tables, await components.networkRequirements.needsIptables else { return true }
    return try await tables.admitKubeProxy(isIPv6: components.node.isIPv6)
  }

  private static func alert(_ id: ConditionID, on node: String, withoutRestartFor harm: String)
    -> Alert
  {
    Alert(
      id, of: node,
      text: "on \(node), \(harm), and kube-proxy cannot restart: nft has written a rule into the "
        + "chain POSTROUTING of the table nat",
      fix: "on \(node), move that rule into a table of your own. Or: muster set "
        + "\(ProxyMode.key)=\(ProxyMode.nftables)")
  }

  private mutating func restart(because cause: String, _ pass: inout KeeperPass) async {
    pass.logger.info("kube-proxy restarts to write its rules anew, since \(cause)")
    // muster's own rules and those of the hostPorts may be gone, too.
    shared.probeRequests.withLock { $0.repair = true }
    await components.restartKubeProxy()
    endOfRestart = pass.clock.now + .seconds(60)
    pass.again(after: Self.startInterval)
  }
}
