// Carries out `muster kubernetes start`, `stop`, `restart` and `upgrade`.

import Basics
import Logging
import Membership
package import NodeKit
import Platform

extension Supervisor {
  /// Makes a change, and waits until each component that it concerns is ready or has failed.
  /// - Parameter withdrawPods: takes the pods out of their Services, if the change ends them.
  package func change(
    _ change: ComponentsChange, report: ProgressHandler,
    withdrawPods: @Sendable (WithdrawalRequest) async -> Void = { _ in }
  ) async throws {
    let output = try await alone { try await result(of: change, report, withdrawPods) }
    report(ProgressLine(output: output))
  }

  private func result(
    of change: ComponentsChange, _ report: ProgressHandler,
    _ withdrawPods: @Sendable (WithdrawalRequest) async -> Void
  ) async throws -> String {
    let result: String
    switch change {
    case .stop:
      records.isStopped = true
      try await nextRound()
      try saveRecords()
      result =
        "Kubernetes is stopped on \(node.name); pods go on. To start it: muster kubernetes start"
    case .stopPods:
      result = try await stopPods { await withdrawPods(WithdrawalRequest(movesPods: true)) }
    case .stopPodsInPlace:
      result = try await stopPods { await withdrawPods(WithdrawalRequest(movesPods: false)) }
    case .shutDown:
      try await shutDown { await withdrawPods(WithdrawalRequest(movesPods: true)) }
      result = "The pods of \(node.name) have ended."
    case .start:
      if records.hasNoPods == true { rules.containerd.forgetRemovedPlaces(on: self) }
      records.isStopped = false
      records.hasNoPods = nil
      changes.raise()
      programs.problem = nil
      for state in states.values { state.retryNow() }
      try await settle(Component.allCases, report)
      result = "Kubernetes runs on \(node.name)."
    case .restart(let names): result = try await restart(names, report)
    case .upgrade(let directory): result = try await upgrade(to: directory, report)
    }
    return result
  }

  private func stopPods(after withdrawal: @Sendable () async -> Void) async throws -> String {
    records.isStopped = true
    records.hasNoPods = true
    // The kubelet stops first, or it would report the pods as ready again.
    lingering = Set(Component.allCases).subtracting([.kubelet])
    defer { lingering = [] }
    try await nextRound()
    await withdrawal()
    // Pods resolve names until they have ended.
    lingering = [.dns, .containerd]
    try await nextRound()
    // A full disk does not keep the pods running.
    let saving = Result { try saveRecords() }
    // The removal tries again, and reports what is left.
    do { try await endContainers() } catch { logger.warning("\(error)") }
    lingering = [.dns]
    try await nextRound()
    try await PodRemoval.run(in: node.directory, longestGrace: PodRemoval.graceOfStop) {
      [logger] in logger.warning("\($0)")
    }
    lingering = []
    try await nextRound()
    try saving.get()
    return Self.stoppedText(in: node.directory)
  }

  /// Leaves the other components to systemd, and the network and the mounts to the kernel.
  private func shutDown(after withdrawal: @Sendable () async -> Void) async throws {
    guard records.hasNoPods != true else { return }
    if !records.isStopped {
      isStoppedForShutdown = true
      records.isStopped = true
      lingering = Set(Component.allCases).subtracting([.kubelet])
      try await nextRound()
    }
    await withdrawal()
    try await endContainers()
  }

  private func endContainers() async throws {
    try await PodRemoval.endContainers(
      in: node.directory, longestGrace: PodRemoval.graceOfStop,
      hasContainerd: states[.containerd]?.process != nil
    ) { [logger] in logger.warning("\($0)") }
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
    guard !records.isStopped, programs.main != nil else { return }
    let startable = startableComponents
    try await wait { !isInRound }
    for state in states.values { state.retryNow() }
    try await settle(startable)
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
      if let problem = states[component]?.flagsProblem { throw problem.failure(of: component) }
    }
    return "Restarted \(joinedList(names, "and"))."
  }
}
