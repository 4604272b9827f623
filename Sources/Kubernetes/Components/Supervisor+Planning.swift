// Decides what should run: the plan of a component, its files, and the operator's flags in it.

import Basics
import Logging
import Membership
import NodeKit
import Platform

extension Supervisor {
  /// The time after which certificates and configuration are looked at again.
  private static let checkInterval = Duration.seconds(60)
  /// An address at which no API server of the cluster can be.
  private static let noServer = "127.0.0.1:1"

  func plan(of component: Component, with overrides: ComponentFlags) -> ComponentPlan {
    ComponentPlan(
      component, on: node, settings: records.settings(of: component), overrides: overrides,
      minor: programs[component]?.release.minor ?? .max, machine: machine)
  }

  /// Plans a component and writes its files. Its process is outdated if that changes its inputs.
  func prepare(_ state: ComponentState, from directory: ProgramDirectory) async throws {
    let component = state.component
    state.nextCheck = now + Self.checkInterval
    if let problem = node.addressProblem { throw Failure(problem) }
    try surveyMachine()
    try await rules[component].willPlan(state, on: self)
    if state.overrides == nil || state.process == nil {
      state.overrides = try operatorFlags(of: state)
    }
    let plan = plan(of: component, with: state.overrides ?? [:])
    let isDetached = rules[component].isDetached(on: self)
    let server = isDetached ? Self.noServer : try await server(directory.release)
    let files = ComponentFiles(
      plan: plan, server: server, now: clock.wall,
      fetch: { [host] in try await host.certificate($0, addresses: plan.nodeAddresses) })
    let digest = try await files.update()
    let inputs = ComponentInputs(
      release: directory.release, directory: directory.path, digest: "\(digest)",
      isDetached: isDetached)
    if inputs != state.inputs {
      rules[component].inputsWillChange(on: self)
      // The next process is judged afresh: the change may be the cure.
      state.failure = nil
    }
    state.plan = plan
    state.inputs = inputs
    // The settings may have changed meanwhile.
    if plan.settings != records.settings(of: component) { state.nextCheck = .zero }
    try rules[component].didPlan(state, on: self)
    state.obstacle = nil
  }

  /// Reads what all plans need to know about the machine.
  private func surveyMachine() throws {
    try machine.read(text: MachineFacts.text)
    machine.podAddress = records.has(.network) ? prerequisites.network.address : nil
    machine.ownRuntime = rules.containerd.runtimeDirectory(on: self)
    if machine.ownRuntime != nil { machine.usesSystemdCgroups = OwnRuntime.usesSystemd }
    let images = machine.ownRuntime == nil ? "/var/lib/containerd" : node.directory.containers
    machine.kubeletDiskSize = try Self.size(ofDiskFor: "/var/lib/kubelet")
    machine.imageDiskSize = try Self.size(ofDiskFor: images)
  }

  /// Returns the bytes of the disk on which a directory is, or will be made.
  private static func size(ofDiskFor directory: String) throws -> Int {
    if let disk = DiskSpace(at: directory) { return disk.size }
    return try LocalMachine.space(at: FileSystem.parent(of: directory)).size
  }

  /// Returns the API server that components call.
  private func server(_ release: KubernetesRelease) async throws -> String {
    if node.role == .worker {
      guard let proxy = node.proxy else {
        throw Failure("a worker reaches the API servers through its proxy; remove --no-proxy")
      }
      return "\(proxy)"
    }
    // A component must not be newer than an API server that it calls.
    guard let proxy = node.proxy, await !host.hasAPIServer(before: release) else {
      return node.apiserver?.description ?? ""
    }
    return "\(proxy)"
  }

  // MARK: The operator's flags

  /// Reads the operator's flags. Returns the last proven ones if they are known not to work.
  private func operatorFlags(of state: ComponentState) throws -> ComponentFlags {
    let component = state.component
    let path = "\(node.directory.path)/args/\(component.rawValue)"
    var problem = ComponentProblem(
      text: "", fix: "correct the file, then: muster kubernetes restart \(component.rawValue)")
    do throws(Failure) {
      let flags = try node.directory.ownFlags(of: component)
      let proven = records.provenFlags[component] ?? [:]
      if let why = plan(of: component, with: flags).refusal(after: proven) {
        throw Failure("\(path): \(why)")
      }
      guard let rejection = records.rejections[component], rejection.flags == flags else {
        records.rejections[component] = nil
        state.flagsProblem = nil
        return flags
      }
      problem.text = "with those in \(path), \(rejection.reason)"
      problem.lastLines = rejection.lastLines
    } catch {
      problem.text = error.message
    }
    // Without the operator's flags, an API server might store secrets unencrypted.
    guard let proven = records.provenFlags[component] else { throw problem }
    problem.text = "it keeps its earlier flags; " + problem.text
    state.flagsProblem = problem
    return proven
  }

  /// Blames new flags for a problem, if there are proven ones to go back to.
  /// - Returns: whether it did.
  func rejectFlags(of state: ComponentState, for problem: ComponentProblem) async -> Bool {
    let component = state.component
    // Without a majority, components fail whatever their flags are.
    guard let flags = state.overrides, let proven = records.provenFlags[component], flags != proven,
      await host.isAvailable()
    else { return false }
    logger.warning("\(component.rawValue) goes back to its earlier flags")
    records.rejections[component] = .init(
      flags: flags, reason: problem.text, lastLines: problem.lastLines)
    state.overrides = nil
    state.inputs = nil
    state.nextCheck = .zero
    return true
  }
}
