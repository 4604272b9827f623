import Basics
import Components
import Logging
import NodeKit
import Platform
import PodNetwork
import Probes
import Projections

/// Has kube-proxy write its rules anew after a foreign write to the firewall.
///
/// A running kube-proxy writes only what it has changed itself, and a new one writes everything. So
/// it is restarted if the firewall was reloaded, or if a probe finds a dead Service.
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
  private var mayHaveUnreadableChains = false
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
    let isDue = pacing.isDue(isFailing: shared.hasDeadService, at: pass.clock.now)
    // A reload before the first pass of a process, as at a boot, goes unseen.
    if last?.process != process { mayHaveUnreadableChains = true }
    last = (process, tables)
    var cause: String? =
      isDue ? "a Service does not answer" : isReloaded ? "the firewall was reloaded" : nil
    if cause != nil { mayHaveUnreadableChains = true }
    var failure: (any Error)?
    do {
      if try await removeUnreadableChains(from: tables) { cause = "its chains were unreadable" }
      if isDue { try await tables?.removeEmptiedTables() }
    } catch {
      failure = error
    }
    if let cause { await restart(because: cause, &pass) }
    if let failure { throw failure }
  }

  /// Returns whether there were any.
  private mutating func removeUnreadableChains(from tables: ServiceTables?) async throws -> Bool {
    guard mayHaveUnreadableChains, let tables else { return false }
    let hasRemoved = try await tables.removeUnreadableChains()
    mayHaveUnreadableChains = false
    return hasRemoved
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
