import Basics
import Membership
import NodeKit
import Platform

/// Something that an operator has to know about a component.
struct ComponentProblem: Error, Equatable {
  var text: String
  var fix: String?
  var lastLines: [String] = []

  /// Returns the problem as a command prints it.
  func failure(of component: Component) -> Failure {
    let lines = lastLines.map { "\n    \($0)" }.joined()
    let next = fix.map { "\nnext: \($0)" } ?? ""
    return Failure("\(component.rawValue): \(text)\(lines)\(next)")
  }
}

/// What a `Supervisor` knows about one component.
final class ComponentState {
  let component: Component
  var process: ComponentProcess?
  var policy = RestartPolicy()
  var verdict = RestartPolicy.Verdict.starting
  /// When a stable process is asked again whether it is ready.
  var nextQuestion = Instant.zero
  var restarts = 0
  /// Whether an operator or a rule asked for a restart.
  var mustRestart = false
  /// Whether something kept it from starting when its settings last changed.
  var wasBlocked = false

  /// The operator's flags in use; nil until their file is read.
  var overrides: ComponentFlags?
  /// What should run, and when its files are looked at again.
  var plan: ComponentPlan?
  var inputs: ComponentInputs?
  var nextCheck = Instant.zero

  /// Why it last ended, or is not ready.
  var failure: ComponentProblem?
  /// Why it cannot be started, or its files cannot be updated.
  var obstacle: ComponentProblem?
  var lastLogged: ComponentProblem?
  /// Why the operator's file is not used.
  var flagsProblem: ComponentProblem?

  init(_ component: Component) { self.component = component }

  var isReady: Bool { process != nil && (verdict == .ready || verdict == .stable) }
  var isStarting: Bool { process != nil && !isOutdated && [.starting, .ready].contains(verdict) }
  /// Whether it runs stably, and as it should.
  var isSettled: Bool { process != nil && verdict == .stable && !isOutdated }
  var isOutdated: Bool { mustRestart || process?.inputs != inputs }

  /// Forgets earlier failures, since their cause may be gone.
  func retryNow() {
    failure = nil
    obstacle = nil
    nextCheck = .zero
    policy.forgive()
  }

  func row(isStopped: Bool) -> ComponentsAnswer.Row {
    let state: ComponentsAnswer.State =
      if isStopped {
        .stopped
      } else if failure != nil || (obstacle != nil && !isReady) {
        .failing
      } else if process == nil {
        .waiting
      } else {
        isReady ? .ready : .starting
      }
    var row = ComponentsAnswer.Row(name: component.rawValue, state: state)
    row.pid = process?.pid
    row.restarts = restarts
    if let problem = obstacle ?? failure ?? flagsProblem {
      row.problem = problem.text
      row.fix = problem.fix
      row.lastLines = problem.lastLines
    }
    return row
  }
}
