// Carries out `muster kubernetes start`, `stop`, `restart` and `upgrade`.

package import AgentAPI
import Membership
package import NodeFiles
import Platform

extension Supervisor {
  /// Runs a change between two rounds, and no other meanwhile.
  func alone<Value>(_ change: () async throws -> Value) async throws -> Value {
    guard !isChanging else {
      throw Failure("another muster kubernetes command runs on this node; wait for it", .timedOut)
    }
    isChanging = true
    defer { isChanging = false }
    try await wait { !isInRound }
    return try await change()
  }

  /// Makes a change, and waits until each component that it concerns is ready or has failed.
  package func change(_ change: ComponentsChange, report: ProgressHandler) async throws {
    report(ProgressLine(output: try await alone { try await result(of: change, report) }))
  }

  private func result(of change: ComponentsChange, _ report: ProgressHandler) async throws -> String
  {
    let result: String
    switch change {
    case .stop:
      records.isStopped = true
      try await nextRound()
      try saveRecords()
      result =
        "Kubernetes is stopped on \(node.name); pods go on. To start it: muster kubernetes start"
    case .stopPods:
      (records.isStopped, records.hasNoPods) = (true, true)
      try await nextRound()
      try saveRecords()
      await PodRemoval.run(in: node.directory)
      result = Self.stoppedText(in: node.directory)
    case .start:
      (records.isStopped, records.hasNoPods, folderProblem) = (false, nil, nil)
      for state in states.values { state.retryNow() }
      try await settle(Component.allCases, report)
      result = "Kubernetes runs on \(node.name)."
    case .restart(let names): result = try await restart(names, report)
    case .upgrade(let folder): result = try await upgrade(to: folder, report)
    }
    return result
  }

  /// Says what `muster stop` has done.
  package static func stoppedText(in directory: DataDirectory) -> String {
    let pods =
      PodRemoval.isComplete(in: directory)
      ? "Kubernetes and its pods are stopped here."
      : "Kubernetes is stopped here; containers go on in the machine's runtime."
    return pods + " To start it: muster start"
  }

  /// Restarts the components whose certificates or configuration have changed, and waits until they
  /// are ready.
  package func reloadFiles() async throws {
    guard !records.isStopped, programs != nil else { return }
    let judges = startableComponents
    try await wait { !isInRound }
    for state in states.values { state.retryNow() }
    try await settle(judges) { _ in }
  }

  /// The components that nothing keeps from starting, such as a missing container runtime.
  var startableComponents: [Component] {
    Component.allCases.filter {
      states[$0]?.obstacle == nil
        && (![.proxy, .dns].contains($0) || states[.kubelet]?.obstacle == nil)
    }
  }

  /// Waits until the programs have been checked once.
  package func waitForPrograms() async {
    while programs == nil || release == nil, rounds == 0, !Task.isCancelled {
      try? await Task.sleep(for: .milliseconds(20))
    }
  }

  func requireStarted() throws {
    guard records.isStopped else { return }
    throw Failure("Kubernetes is stopped on \(node.name); run: muster kubernetes start", .dangerous)
  }

  func restart(_ names: [String], _ report: ProgressHandler) async throws -> String {
    try requireStarted()
    let known = Component.allCases.filter(runs).map(\.rawValue)
    if let name = names.first(where: { !known.contains($0) }) {
      throw Failure(
        "\(node.name) runs no \(quoted(name)), only \(joinedList(known, "and"))", .usage)
    }
    let names = names.isEmpty ? known : names
    let components = names.compactMap(Component.init(rawValue:))
    for component in components {
      records.rejections[component] = nil
      states[component]?.retryNow()
      states[component]?.overrides = nil
      states[component]?.mustRestart = true
    }
    try await settle(components, report)
    for component in components {
      if let problem = states[component]?.flagsProblem { throw failure(component, problem) }
    }
    return "Restarted \(joinedList(names, "and"))."
  }

  /// Runs the programs of another folder. It is remembered only once they work, so after a crash
  /// the old ones run.
  private func upgrade(to path: String, _ report: ProgressHandler) async throws -> String {
    try requireStarted()
    let new: ProgramFolder
    do {
      new = try await checked(path)
      try requireCompanions(in: new)
    } catch {
      throw Failure("cannot upgrade, nothing was changed: \(error)", error.exitStatus)
    }
    try await wait { !isInRound }
    let result = "\(node.name) runs Kubernetes \(new.release) from \(path)."
    // A component that cannot be started now says nothing about the new release.
    let judges = startableComponents
    guard let old = programs else {
      // There is nothing to go back to.
      (records.folder, folderProblem) = (path, nil)
      try await settle(judges, report)
      return result
    }
    report(ProgressLine(progress: "start Kubernetes \(new.release)"))
    let earlier = pinned
    use(new)
    do {
      try await settle(judges, report)
    } catch {
      report(ProgressLine(progress: "go back to the earlier programs"))
      try await wait { !isInRound }
      use(old, pinned: earlier)
      try? await settle(judges, report)
      throw Failure("the upgrade to \(new.release) failed and was undone. \(error)")
    }
    (records.folder, records.pinned) = (path, nil)
    await accept(new.release)
    try saveRecords()
    return result
  }

  /// Waits for a whole round that begins after this call.
  func nextRound() async throws {
    let end = rounds + (isInRound ? 2 : 1)
    wake()
    try await wait { rounds >= end }
  }

  func wait(until isDone: () -> Bool) async throws {
    while !isDone() {
      guard task?.isCancelled == false else {
        throw Failure("the node stops or changes its role; see: muster status", .timedOut)
      }
      try await Task.sleep(for: .milliseconds(100))
    }
  }

  func settle(_ components: [Component], _ report: ProgressHandler) async throws {
    var (open, forgiven): ([Component], Set<Component>) = (components, [])
    let deadline = now + .seconds(300)
    while let first = open.first {
      guard now < deadline else {
        throw Failure(
          "timed out: \(first.rawValue) is not ready; see: muster kubernetes status", .timedOut)
      }
      try await nextRound()
      if let folderProblem { throw Failure(folderProblem.text) }
      if awaitsSettings, let settingsProblem { throw Failure(settingsProblem) }
      open.removeAll { programs != nil && !runs($0) }
      for component in open {
        guard let state = states[component] else { continue }
        // One that starts or holds a lease may end because its only API server restarts.
        if state.failure != nil, [.controllers, .scheduler].contains(component),
          components.contains(.apiserver), !forgiven.contains(component)
        {
          guard states[.apiserver]?.isSettled == true else { continue }
          forgiven.insert(component)
          state.retryNow()
        }
        if let problem = state.obstacle ?? state.failure { throw failure(component, problem) }
        guard state.isSettled, state.plan?.settings == records.settings?[component] ?? [:] else {
          continue
        }
        report(ProgressLine(progress: "\(component.rawValue) is ready"))
        open.removeAll { $0 == component }
      }
    }
  }

  private func failure(_ component: Component, _ problem: ComponentProblem) -> Failure {
    let lines = problem.lastLines.map { "\n    \($0)" }.joined()
    let next = problem.fix.map { "\nnext: \($0)" } ?? ""
    return Failure("\(component.rawValue): \(problem.text)\(lines)\(next)")
  }
}
