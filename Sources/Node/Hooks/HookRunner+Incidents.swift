// The hook `incident`. It runs in the loop of all hooks, so only one runs at a time. But the
// cluster's log has its progress, and its caller retries it. So another leader can take over, and
// a failure holds up no other hook.

import Basics
import Platform
package import Rules
import Synchronization

/// A message for the hook `incident`, and how far it has got.
struct IncidentRun {
  let trigger: HookTrigger
  /// What stays the same in a retry, whose text has other durations.
  let identity: String
  /// The programs that have succeeded. A retry does not run them again.
  var done: Set<String> = []
  /// Nil until the loop has run the programs.
  var result: Result<Void, any Error>?
}

extension HookRunner {
  /// The index after which this server has had hooks for incidents; nil if it has none.
  package var startIndex: UInt64? { state.withLock { $0.ledger?.since } }

  /// Runs the hook `incident`, and throws unless all programs succeed.
  /// - Throws: `PartialDelivery` if some have.
  package func runIncidentHook(_ message: OwnerMessage) async throws {
    state.withLock { state in
      guard let trigger = state.context?.trigger(for: message) else { return }
      let identity = "\(message.id ?? 0) \(message.title)"
      let earlier = state.incident.flatMap { $0.identity == identity ? $0.done : nil }
      state.incident = IncidentRun(trigger: trigger, identity: identity, done: earlier ?? [])
    }
    defer {
      state.withLock {
        if $0.incident?.result == nil { $0.incident = nil }
      }
    }
    while true {
      let (isRunning, result) = state.withLock { ($0.isRunning, $0.incident?.result) }
      if let result {
        try result.get()
        // A later message may have the same title.
        return state.withLock { $0.incident = nil }
      }
      guard isRunning else { throw Failure("the agent stops", .timedOut) }
      try await Task.sleep(for: .milliseconds(100))
    }
  }

  /// Runs the programs for a message that waits.
  func runWaitingIncident() async {
    guard var run = state.withLock({ $0.incident }), run.result == nil else { return }
    let hooks = HookDirectory(incidentsOf: directory)
    var problem = hooks.refusal
    // A broken program must not keep the message from a later one.
    for program in hooks.programs where !run.done.contains(program.name) {
      guard !mustEnd else { return }
      switch await execute(program, run.trigger) {
      case .succeeded: run.done.insert(program.name)
      case .failed(let reason): problem = problem ?? "\(program.name) failed: \(reason)"
      case .stopped: return
      }
    }
    run.result = Result { [done = run.done] in
      guard let problem else { return }
      if done.isEmpty { throw Failure(problem) }
      throw PartialDelivery(problem)
    }
    state.withLock { if $0.incident?.trigger == run.trigger { $0.incident = run } }
  }
}

extension HookContext {
  fileprivate func trigger(for message: OwnerMessage) -> HookTrigger {
    var trigger = trigger(
      .incident, index: nil, about: [], before: nil, after: nil,
      adding: [("notification", message.document)])
    trigger.variables = [
      "MUSTER_INCIDENT": message.id.map(String.init) ?? "",
      "MUSTER_STATE": message.news.state.rawValue, "MUSTER_TITLE": message.title,
      "MUSTER_MESSAGE": message.text,
    ]
    return trigger
  }
}
