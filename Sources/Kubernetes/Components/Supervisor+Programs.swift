// The programs from which the components run, and the release that the log has for this node.

import Basics
import Logging
package import Membership
import NodeKit
import Platform

/// The directories from which the components of a node run.
struct ProgramChoice {
  /// The directory of all components that are not pinned; nil until one has passed its check.
  var main: ProgramDirectory?
  /// The components that run from another directory, in the middle of an upgrade.
  var pinned: [Component: ProgramDirectory] = [:]
  /// Whether the release is accepted only once the API server runs.
  var isOnTrial = false
  /// Why no component is started, and when the programs are checked again.
  var problem: (text: String, retry: Instant)?

  subscript(component: Component) -> ProgramDirectory? { pinned[component] ?? main }
}

extension Supervisor {
  private static let programRetryInterval = Duration.seconds(5)
  private static let programPollInterval = Duration.milliseconds(20)

  /// The release that the cluster has accepted for this node.
  package var release: KubernetesRelease? { records.release.flatMap { KubernetesRelease($0) } }

  var programPath: String { programs.main?.path ?? records.folder ?? "" }

  /// The component whose release the log has for this node.
  var lead: Component { node.role == .worker ? .kubelet : .apiserver }

  /// Returns whether a component is to run here.
  func runs(_ component: Component) -> Bool {
    guard let directory = programs[component] else {
      return Component.all(for: node.role).contains(component)
    }
    return rules[component].isEnabled(on: self) && directory.components.contains(component)
  }

  /// Waits until the programs have been checked once.
  package func waitForPrograms() async {
    while programs.main == nil || release == nil, rounds == 0, !Task.isCancelled {
      await clock.sleep(Self.programPollInterval)
    }
  }

  /// Accepts the programs at the start, and again when they are replaced.
  func checkPrograms() async {
    if let main = programs.main, !main.hasChanged {
      programs.problem = nil
      return
    }
    if let problem = programs.problem, now < problem.retry { return }
    do {
      let found = try await ProgramDirectory(
        programPath, for: node.role, launcher: launcher, expecting: try listedComponents(),
        after: programs.main)
      try await requireAllowed(found)
      let pinned = await readPinnedPrograms()
      try Task.checkCancellation()
      use(found, pinned: pinned)
      // The log has a new minor version only once it works, since there is no way back from it.
      let before = release ?? node.directory.inheritedRelease
      let isNewMinor = found.release.minor > (before?.minor ?? .max)
      programs.isOnTrial = node.role == .controlPlane && isNewMinor
      if !programs.isOnTrial { await accept(found.release) }
    } catch {
      let text = escapedForDisplay("\(error)")
      if text != programs.problem?.text, !Task.isCancelled {
        logger.error("Kubernetes is not started: \(text)")
      }
      programs.problem = (text, now + Self.programRetryInterval)
    }
  }

  /// Returns the components in the list of a directory that muster fills.
  private func listedComponents() throws -> [Component] {
    guard node.hasManagedPrograms, let list = try PathReader.text(of: programPath + "/list") else {
      return []
    }
    return ProgramSet(list)?.digests.keys.compactMap(Component.init) ?? []
  }

  private func readPinnedPrograms() async -> [Component: ProgramDirectory] {
    var pinned: [Component: ProgramDirectory] = [:]
    for (component, path) in records.pinned ?? [:] {
      do { pinned[component] = try await readPrograms(in: path) } catch {
        logger.debug("\(component.rawValue) cannot stay with its earlier program: \(error)")
      }
    }
    return pinned
  }

  func readPrograms(in path: String) async throws -> ProgramDirectory {
    try await ProgramDirectory(path, for: node.role, launcher: launcher)
  }

  /// Returns the programs in a directory if this node may run them.
  func allowedPrograms(in path: String) async throws -> ProgramDirectory {
    let found = try await readPrograms(in: path)
    try await requireAllowed(found)
    return found
  }

  /// The cluster is asked only about a new release, so that a node can start without it.
  private func requireAllowed(_ found: ProgramDirectory) async throws {
    if found.release != release, let violation = try await host.skewViolation(of: found.release) {
      throw Failure("\(found.path) has Kubernetes \(found.release), but \(violation)", .refused)
    }
  }

  /// Has the next round plan every component anew, with these programs.
  func use(_ found: ProgramDirectory, pinned: [Component: ProgramDirectory] = [:]) {
    programs.main = found
    programs.pinned = pinned
    programs.problem = nil
    for state in states.values {
      state.retryNow()
      state.inputs = nil
      state.overrides = nil
    }
  }

  /// Ends the trial of a release once it works.
  func acceptProvenRelease() async {
    guard programs.isOnTrial, states[lead]?.isSettled == true, let main = programs.main else {
      return
    }
    await accept(main.release)
  }

  func accept(_ release: KubernetesRelease) async {
    records.release = release.description
    programs.isOnTrial = false
    await host.announce(release)
  }
}
