import AgentAPI
import Components
import Logging
import NodeRuntime
import Platform
import Probes
import Projections

/// Starts a pod on this node: when the agent starts, when a program for pods has changed, and when
/// a real pod gets no sandbox. In between, it only asks whether the runtime answers.
struct PodStartProbe: NodeService {
  let name: String
  let demand: @Sendable () async -> ProbeDemand?
  /// Returns the UIDs of this node's pods that have no sandbox.
  let waitingPods: @Sendable () -> Set<String>
  let board: ProbeBoard
  let clock: any ServiceClock
  let logger: Logger

  /// A start that takes longer is reported while it goes on.
  private static let slowStart = Duration.seconds(15)
  /// Each attempt writes to the runtime's log.
  private static let retryInterval = Duration.seconds(10)
  private static let subject = ProbeLedger.Subject(.start)

  func run() async {
    var ledger = ProbeLedger()
    // With what a pod has last started, and which pods were waiting then.
    var proof: (mark: String, waiting: Set<String>)?
    var earlier: Set<String> = []
    var pause = Duration.zero
    while await clock.sleep(pause) {
      let runtime = await demand()?.runtime
      var outcome = ProbeOutcome.skipped
      if case .ready(let starter) = runtime {
        let waiting = waitingPods()
        let stuck = waiting.intersection(exchange(&earlier, with: waiting))
        let mark = starter.mark
        let isDue = proof.map { $0.mark != mark || !stuck.isSubset(of: $0.waiting) } ?? true
        outcome = await attempt(with: starter, startsPod: isDue)
        if isDue, outcome == .passed { proof = (mark, stuck) }
        if outcome != .passed { proof = nil }
      }
      ledger.note(outcome, of: Self.subject, at: clock.time)
      let isWaiting = if case .starting = runtime { true } else { false }
      let report = ComponentsAnswer.Probes(
        isPending: isWaiting || ledger.isUndecided, failures: ledger.alerts)
      board.post(runtime == nil ? nil : report, from: .podStart)
      pause = ledger.alerts.isEmpty ? ledger.pause(isWaiting: isWaiting) : Self.retryInterval
    }
    board.post(nil, from: .podStart)
  }

  private func attempt(with starter: any PodStarter, startsPod: Bool) async -> ProbeOutcome {
    do {
      try await starter.greet()
    } catch {
      return .failed(alert("containerd does not answer: \(error)"))
    }
    do { try starter.checkMachine() } catch { return .failed(alert("\(error)")) }
    guard startsPod else { return .passed }
    return await withTaskGroup(of: Void.self) { tasks in
      tasks.addTask {
        guard await clock.sleep(Self.slowStart) else { return }
        let slow = alert("the probe's pod has not started within 15 s")
        board.post(.init(isPending: true, failures: [slow]), from: .podStart)
      }
      defer { tasks.cancelAll() }
      do {
        try await starter.startPod()
        return .passed
      } catch {
        logger.debug("the probe's pod does not start: \(error)")
        return .failed(alert("\(error)"))
      }
    }
  }

  private func alert(_ reason: String) -> Alert { FailedProbe(.start, from: name).alert(reason) }
}
