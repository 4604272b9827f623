// Runs the programs of another directory. The records name that directory only once its programs
// work, so the old ones run after a crash.

import Basics
import Logging
import Membership
import NodeKit
import Platform

extension Supervisor {
  /// Upgrades all components at once, and returns what the command prints.
  func upgrade(to path: String, _ report: ProgressHandler) async throws -> String {
    try requireStarted()
    let new: ProgramDirectory
    do {
      new = try await allowedPrograms(in: path)
      try requireCompanions(in: new)
    } catch {
      throw Failure("cannot upgrade, nothing was changed: \(error)", error.exitStatus)
    }
    try await wait { !isInRound }
    let result = "\(node.name) runs Kubernetes \(new.release) from \(path)."
    // A component that cannot be started now says nothing about the new release.
    let startable = startableComponents
    guard let old = programs.main else {
      // There is nothing to go back to.
      records.folder = path
      programs.problem = nil
      try await settle(startable, report)
      return result
    }
    report(ProgressLine(progress: "start Kubernetes \(new.release)"))
    let earlier = programs.pinned
    use(new)
    do {
      try await settle(startable, report)
    } catch {
      report(ProgressLine(progress: "go back to the earlier binaries"))
      try await wait { !isInRound }
      use(old, pinned: earlier)
      await settleAfterUndo(startable, report)
      throw Failure("the upgrade to \(new.release) failed and was undone. \(error)")
    }
    records.folder = path
    records.pinned = nil
    await accept(new.release)
    try saveRecords()
    return result
  }

  /// Upgrades one component, as its turn in a rollout.
  func upgrade(_ component: Component, to path: String, canStart: Bool, isDrained: Bool)
    async throws -> StepOutcome
  {
    guard let old = programs[component] else {
      throw Failure(programs.problem?.text ?? "Kubernetes is starting", .timedOut)
    }
    let startable = canStart ? [component] : []
    if old.path != path {
      let new = try await component == lead ? allowedPrograms(in: path) : readPrograms(in: path)
      let needsDrain = rules[component].needsDrain(from: old.release, to: new.release)
      if needsDrain, canStart, !isDrained { return .needsDrain }
      try await use(new, for: component)
      do {
        try await settle(startable)
      } catch {
        try await use(old, for: component)
        await settleAfterUndo(startable) { _ in }
        throw Failure("it runs \(old.release) again. \(error)", error.exitStatus)
      }
    }
    guard let main = programs.main else { return .pending }
    records.folder = main.path
    records.pinned = programs.pinned.isEmpty ? nil : programs.pinned.mapValues(\.path)
    await accept(main.release)
    try saveRecords()
    return .done
  }

  /// Refuses programs with which the pods would lose their runtime or their DNS.
  func requireCompanions(in new: ProgramDirectory) throws {
    for companion in Component.companions where runs(companion) {
      guard !new.components.contains(companion) else { continue }
      throw Failure("\(new.path) has no \(companion.rawValue), which runs here", .refused)
    }
  }

  /// Moves one component to a directory. The others stay with theirs.
  private func use(_ directory: ProgramDirectory, for component: Component) async throws {
    try await wait { !isInRound }
    var all: [Component: ProgramDirectory] = [:]
    for each in Component.allCases where each == lead || runs(each) {
      all[each] = programs[each]
    }
    all[component] = directory
    let main = all[lead]
    programs.main = main
    programs.pinned = all.filter { $0.value.path != main?.path }
    states[component]?.retryNow()
    states[component]?.inputs = nil
  }

  /// Does not throw, since the command has to report why the upgrade failed.
  private func settleAfterUndo(_ components: [Component], _ report: ProgressHandler) async {
    do { try await settle(components, report) } catch {
      logger.debug("the earlier binaries are not ready either: \(error)")
    }
  }
}
