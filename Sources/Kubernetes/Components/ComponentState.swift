import AgentAPI
import Membership
import Transport

/// Something that an operator has to know about a component.
struct ComponentProblem: Error, Equatable {
  var text: String
  var fix: String?
  var lastLines: [String] = []
}

/// What a `Supervisor` knows about one component.
final class ComponentState {
  var process: ComponentProcess?
  var policy = RestartPolicy()
  var verdict = RestartPolicy.Verdict.starting
  var restarts = 0
  /// Whether an operator asked for a restart.
  var mustRestart = false
  /// Whether an earlier agent started the process, and it has not been ready since.
  var isOrphan = false
  /// Whether an API server is kept from starting.
  var isHeld = false
  /// Whether something kept it from starting when its settings last changed.
  var wasBlocked = false
  /// Whether a kubelet may have registered its Node, and since when that is gone.
  var mayBeRegistered = false
  var unregisteredSince: Duration?

  /// The operator's flags in use; nil until their file is read.
  var overrides: ComponentFlags?
  /// What should run, and when its files are looked at again.
  var plan: ComponentPlan?
  var inputs: String?
  var nextCheck = Duration.zero
  /// The credentials with which an API server is asked whether it is ready.
  var credentials: ClientCredentials?

  /// Why it last ended, or is not ready.
  var failure: ComponentProblem?
  /// Why it cannot be started, or its files cannot be updated.
  var obstacle: ComponentProblem?
  var lastLogged: ComponentProblem?
  /// Why the operator's file is not used.
  var flagsProblem: ComponentProblem?

  var isReady: Bool { process != nil && (verdict == .ready || verdict == .stable) }
  var isStarting: Bool { process != nil && !isOutdated && [.starting, .ready].contains(verdict) }
  /// Whether it runs stably, and as it should.
  var isSettled: Bool { process != nil && verdict == .stable && !isOutdated }
  var isOutdated: Bool { mustRestart || process?.inputs != inputs }

  /// Forgets earlier failures, since their cause may be gone.
  func retryNow() {
    (failure, obstacle, nextCheck) = (nil, nil, .zero)
    policy.forgive()
  }

  func row(_ component: Component, isStopped: Bool) -> ComponentsAnswer.Row {
    let state: ComponentsAnswer.State =
      if isStopped {
        .stopped
      } else if failure != nil || obstacle != nil && !isReady {
        .failing
      } else if process == nil {
        .waiting
      } else {
        isReady ? .ready : .starting
      }
    var row = ComponentsAnswer.Row(name: component.rawValue, state: state)
    (row.pid, row.restarts) = (process?.pid, restarts)
    if let problem = obstacle ?? failure ?? flagsProblem {
      (row.problem, row.fix, row.lastLines) = (problem.text, problem.fix, problem.lastLines)
    }
    return row
  }
}
