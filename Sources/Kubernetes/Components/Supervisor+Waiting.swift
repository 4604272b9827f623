// How a command waits for the rounds.

import Basics
import Membership
import NodeKit
import Platform

extension Supervisor {
  private static let pollInterval = Duration.milliseconds(100)
  /// The time that components have to get ready after a change.
  private static let settleLimit = Duration.seconds(300)

  /// Runs a change between two rounds, and no other meanwhile.
  func alone<Value>(_ change: () async throws -> Value) async throws -> Value {
    guard !isChanging else {
      throw Failure("another muster kubernetes command runs on this node; wait for it", .timedOut)
    }
    try requireProcesses()
    try requireRecords()
    isChanging = true
    defer { isChanging = false }
    try await wait { !isInRound }
    return try await change()
  }

  /// Waits for a whole round that begins after this call.
  func nextRound() async throws {
    let end = rounds + (isInRound ? 2 : 1)
    wake()
    try await wait { rounds >= end }
  }

  /// - Throws: if the rounds end first, or the task is cancelled.
  func wait(until isDone: () -> Bool) async throws {
    while !isDone() {
      guard isRunning else {
        throw Failure("the node stops or changes its role; see: muster status", .timedOut)
      }
      guard await clock.sleep(Self.pollInterval) else { throw CancellationError() }
    }
  }

  /// The components that nothing keeps from starting, such as a missing container runtime.
  var startableComponents: [Component] {
    Component.allCases.filter { component in
      let needed = [component] + rules[component].prerequisites
      return needed.allSatisfy { states[$0]?.obstacle == nil }
    }
  }

  /// Waits until components run stably, and as they should.
  /// - Throws: the first problem that one of them has.
  func settle(_ components: [Component], _ report: ProgressHandler = { _ in }) async throws {
    var open = components
    var forgiven: Set<Component> = []
    let deadline = now + Self.settleLimit
    while let first = open.first {
      guard now < deadline else {
        throw Failure(
          "timed out: \(first.rawValue) is not ready; see: muster kubernetes status", .timedOut)
      }
      try await nextRound()
      if let problem = programs.problem { throw Failure(problem.text) }
      if awaitsSettings, let settingsProblem { throw Failure(settingsProblem) }
      open.removeAll { programs.main != nil && !runs($0) }
      for component in open {
        guard let state = states[component] else { continue }
        if state.failure != nil, let cause = rules[component].mayEndWith,
          components.contains(cause), !forgiven.contains(component)
        {
          guard states[cause]?.isSettled == true else { continue }
          forgiven.insert(component)
          state.retryNow()
        }
        if let problem = state.obstacle ?? state.failure { throw problem.failure(of: component) }
        let hasCurrentSettings = state.plan?.settings == records.settings(of: component)
        guard state.isSettled, hasCurrentSettings else { continue }
        report(ProgressLine(progress: "\(component.rawValue) is ready"))
        open.removeAll { $0 == component }
      }
    }
  }
}
