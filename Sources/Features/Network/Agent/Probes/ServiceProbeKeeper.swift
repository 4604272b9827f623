import Basics
import FeatureKit
import Kubernetes
import Logging
import Platform
import PodNetwork
import Projections

/// Keeps trying the Services and hostPorts, as a pod of this node would. If one stays dead although
/// its pods answer, it has the rules written anew.
struct ServiceProbeKeeper: Keeper {
  let condition: ConditionID = "service-probe"
  let duty = "try the Services and hostPorts"
  private let components: any ComponentAccess
  private let shared: NetworkExchange
  private var addresses: ClusterAddressWatch

  private var services: Check
  private var hostPorts: Check
  /// By the sandbox, since each has rules of its own.
  private var hostPortPacings: [String: RepairPacing] = [:]

  /// A watch that has failed takes some time to come back.
  private static let listGracePeriod = Duration.seconds(60)

  /// The attempts at one kind of address.
  private struct Check {
    var trial: ForwardingTrial
    var ledger = ProbeLedger()

    var isFailing: Bool { !ledger.alerts.isEmpty }

    mutating func attempt(
      _ targets: [ForwardedAddress], _ pass: inout KeeperPass,
      alert: (ForwardedAddress, String) -> Alert
    ) async {
      let outcome = await trial.attempt(targets, alert: alert)
      ledger.note(outcome, of: .init(.service), at: pass.clock.now)
      for alert in ledger.alerts { pass.report(alert) }
      pass.again(after: ledger.nextInterval())
    }
  }

  /// - Parameter pod: sends from the place of a pod.
  init(
    components: any ComponentAccess, shared: NetworkExchange, addresses: ClusterAddressWatch,
    pod: any ProbeSender
  ) {
    self.components = components
    self.shared = shared
    self.addresses = addresses
    services = Check(trial: ForwardingTrial(from: pod))
    hostPorts = services
  }

  func stop() async {
    addresses.stop()
    shared.note(hasDeadService: false, by: condition)
  }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let probeTargets = await components.probeTargets
    let hasPlace = probeTargets?.hasNetwork == true && !shared.networks.value.isEmpty
    var targets: [ForwardedAddress] = []
    // Without an API server or kube-proxy, their own reports say why no Service answers.
    if hasPlace, case .ready = probeTargets?.service {
      targets = serviceAddresses(&pass)
    } else if !hasPlace {
      addresses.stop()
      pass.skip()
    }
    let describe = describer(on: pass.node)
    await services.attempt(targets, &pass) { describe("the Service \($0.owner)", $0, $1) }
    shared.note(hasDeadService: services.isFailing, by: condition)

    let ports = hasPlace ? try await PublishedPort.all() : []
    targets = ports.map { ForwardedAddress(of: $0.sandbox, at: $0.address, to: [$0.pod]) }
    await hostPorts.attempt(targets, &pass) { describe("a hostPort", $0, $1) }
    repairHostPorts(of: Set(ports.map(\.sandbox)), &pass)
  }

  private mutating func repairHostPorts(of sandboxes: Set<String>, _ pass: inout KeeperPass) {
    let dead = hostPorts.isFailing ? hostPorts.trial.suspect : nil
    hostPortPacings = hostPortPacings.filter { sandboxes.contains($0.key) }
    for sandbox in sandboxes {
      let step = hostPortPacings[sandbox, default: RepairPacing()]
        .step(isHarmed: sandbox == dead?.owner, reloads: shared.reloads.value, at: pass.clock.now)
      guard step != .wait, let dead else { continue }
      let harm = "the hostPort \(dead.address.port) does not answer"
      guard step == .repair else {
        pass.report(RepairPacing.alert(condition, on: pass.node, givingUp: harm))
        continue
      }
      pass.logger.info("\(harm); its rules are written anew")
      shared.probeRequests.withLock { requests in
        requests.brokenSandboxes.insert(sandbox)
        requests.repair = true
      }
    }
  }

  private mutating func serviceAddresses(_ pass: inout KeeperPass) -> [ForwardedAddress] {
    do { return try addresses.current(on: pass.node) } catch {
      let reason = "the Services are not known: \(error)"
      pass.suspect(alert(about: reason, on: pass.node), gracePeriod: Self.listGracePeriod)
      return []
    }
  }

  private func describer(on node: String) -> (String, ForwardedAddress, String) -> Alert {
    { [condition] name, target, reason in
      Alert(
        condition, of: node,
        text:
          "on \(node), \(name) is dead although its pods answer: \(reason) at \(target.address)",
        fix: "wait a minute while its rules are written anew. If that does not help, look on "
          + "\(node) for a rule that drops or takes this address: nft list ruleset")
    }
  }
}
