import Basics
import FeatureKit
import Kubernetes
import Logging
import NodeKit
import Platform
import PodNetwork
import Projections

/// Starts a pod on this node: when the agent starts, when the runtime's programs have changed, and
/// when a real pod gets no sandbox. In between, it only asks whether the runtime answers.
struct PodStartProbeKeeper: Keeper {
  let condition = ConditionID.startProbe
  let duty = "start a pod"
  /// A start that takes longer is reported while it goes on.
  let longestPass = Duration.seconds(15)
  let probeTargets: @Sendable () async -> ProbeTargets?
  /// Returns the UIDs of this node's pods that have no sandbox.
  let waitingPods: @Sendable () -> Set<String>
  var endWatch: @Sendable () -> Void = {}
  /// These signals cause a pass when the runtime may have become ready.
  var signals: [VersionSignal] = []
  var ledger = ProbeLedger()
  /// The runtime's programs at the last successful start, and the pods that were stuck then.
  var lastSuccess: (fingerprint: String, stuckPods: Set<String>)?
  /// The pods that waited in the last pass.
  var earlier: Set<String> = []

  /// Each attempt writes to the runtime's log.
  private static let retryInterval = Duration.seconds(10)
  private static let subject = ProbeLedger.Subject(.start)

  func alert(about reason: String, on node: String) -> Alert {
    FailedProbe(.start, from: node).alert(reason)
  }

  func stop() async { endWatch() }

  mutating func pass(_ pass: inout KeeperPass) async {
    let runtime = await probeTargets()?.runtime
    var outcome = ProbeOutcome.skipped
    if case .ready(let starter) = runtime {
      do {
        try await attempt(with: starter)
        outcome = .passed
      } catch {
        lastSuccess = nil
        outcome = .failed(alert(about: "\(error)", on: pass.node))
      }
    }
    ledger.note(outcome, of: Self.subject, at: pass.clock.now)

    let isRuntimeStarting = if case .starting = runtime { true } else { false }
    pass.report(ledger, as: condition, isWaiting: isRuntimeStarting)
    if runtime == nil { pass.skip() }
    pass.again(
      after: ledger.alerts.isEmpty
        ? ledger.nextInterval(isWaiting: isRuntimeStarting) : Self.retryInterval)
  }

  private mutating func attempt(with starter: any PodStarter) async throws {
    let waiting = waitingPods()
    let stuck = waiting.intersection(exchange(&earlier, with: waiting))
    let fingerprint = try await starter.fingerprint
    do { try await starter.ping() } catch { throw Failure("containerd does not answer: \(error)") }
    try await starter.checkHostPrerequisites()
    if let lastSuccess, lastSuccess.fingerprint == fingerprint,
      stuck.isSubset(of: lastSuccess.stuckPods)
    {
      return
    }
    try await starter.startPod()
    lastSuccess = (fingerprint, stuck)
  }
}
