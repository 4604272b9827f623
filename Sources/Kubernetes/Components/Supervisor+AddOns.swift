// What a node runs beside Kubernetes itself: its runtime, its network and its DNS.

import AgentAPI
import Logging
package import Membership
import NodeFiles
import Platform
package import PodNetwork
import Projections

/// How far the network of the pods is on a node whose cluster has one.
package struct NetworkCondition: Equatable, Sendable {
  /// The node's address among the pods.
  package var address: Host?
  package var problem: String?

  package init(address: Host? = nil, problem: String? = nil) {
    (self.address, self.problem) = (address, problem)
  }
}

extension Supervisor {
  private func has(_ addOn: AddOn) -> Bool { addOn.isOn(in: records.settings?[.kubelet] ?? [:]) }

  /// Returns whether a component is to run here.
  func runs(_ component: Component) -> Bool {
    guard let programs = programs(of: component) else {
      return Component.all(for: node.role).contains(component)
    }
    return switch component {
    case .containerd: node.hasManagedPrograms && programs.components.contains(component)
    case .dns:
      AddOn.dns.isOn(in: records.settings?[.dns] ?? [:]) && programs.components.contains(component)
    default: programs.components.contains(component)
    }
  }

  /// Reads what plans need to know about the machine.
  func surveyMachine(for component: Component) async {
    machine.readResolvers()
    machine.podAddress = has(.network) ? network.address : nil
    machine.ownRuntime = runs(.containerd) ? programs(of: .containerd)?.path : nil
    if machine.ownRuntime != nil { return machine.usesSystemdCgroups = OwnRuntime.usesSystemd }
    guard component == .kubelet, states[.kubelet]?.process == nil || runtime == nil else { return }
    runtime =
      node.directory.exists(ComponentPlan.defaultRuntime)
      ? await RuntimeFacts.ofMachine() : RuntimeFacts(configuration: RuntimeFacts.file, version: "")
    machine.usesSystemdCgroups = runtime?.usesSystemd == true
  }

  /// Notes for `PodRemoval` that this node's kubelet runs.
  func notePods() {
    let mark = PodRemoval.mark(in: node.directory)
    guard runs(.containerd) || has(.network), !node.directory.exists(mark) else { return }
    try? node.directory.write([], to: mark)
  }

  /// Returns whether CoreDNS may start now. A new one knows no name until it reaches an API server.
  func mayStartDNS(_ state: ComponentState) async -> Bool {
    guard state.process == nil || state.mustRestart else { return await host.reachesAPIServer() }
    return states[.kubelet]?.process != nil
  }

  /// Whether CoreDNS has to wait for its address.
  var awaitsPodAddress: Bool { has(.network) && network == NetworkCondition() }

  /// Nil unless muster's own containerd runs.
  package var imageImport: ImageImport? {
    guard states[.containerd]?.process != nil, let folder = machine.ownRuntime else { return nil }
    return ImageImport(node.directory, programs: folder)
  }

  // MARK: The network

  /// Whether this node is to have muster's network; nil while that is not known.
  package var wantsNetwork: Bool? {
    records.hasNoPods == true ? false : awaitsSettings ? nil : has(.network)
  }

  /// Nil unless `wantsNetwork`, and the programs are known.
  package func networkWish() async -> NetworkWish? {
    let settings = records.settings?[.kubelet] ?? [:]
    guard wantsNetwork == true, let ranges = PodRanges(settings[SettingKey.podRange]) else {
      return nil
    }
    return NetworkWish(
      ranges, alwaysTunnels: settings[AddOn.network.rawValue] == AddOn.alwaysTunnel,
      plugins: await NetworkPlugins.of(folder, isManaged: node.hasManagedPrograms))
  }

  package func noteNetwork(_ condition: NetworkCondition) {
    guard condition != network else { return }
    if let problem = condition.problem, problem != network.problem {
      logger.error("the network of the pods: \(problem)")
    }
    network = condition
    states[.dns]?.nextCheck = .zero
    wake()
  }

  package func noteImageProblem(_ text: String?) { imageProblem = text }

  // MARK: Reports and checks

  func addProblems(to answer: inout ComponentsAnswer) {
    var problems = [network.problem.map { "the network of the pods: \($0)" }, imageProblem]
    if has(.dns), let programs, !programs.components.contains(.dns) {
      problems.append("pods cannot resolve names, since \(programs.path) has no coredns")
    }
    answer.troubles = (problems + [comebackProblem]).compactMap(\.self)
    var notes = [programs.flatMap { runtime?.misfit(with: $0.release) }]
    if machine.resolvesOnLoopback, !has(.dns) {
      notes.append(
        "/etc/resolv.conf has only a nameserver on loopback, which pods do not reach; muster's own "
          + "DNS does: muster enable dns")
    }
    answer.notes = notes.compactMap(\.self)
  }

  /// Throws why this node could not follow a change of the add-ons.
  func requirePossible(_ changes: [String: String]) async throws {
    if AddOn.network.isOn(in: changes) {
      let plugins = await NetworkPlugins.of(folder, isManaged: node.hasManagedPrograms)
      if let why = await NodeNetwork.obstacle(plugins, in: node.directory) {
        throw Failure(why, .refused)
      }
    }
    if AddOn.dns.isOn(in: changes), programs?.components.contains(.dns) == false {
      throw Failure("\(folder) has no coredns. Put CoreDNS's program there", .refused)
    }
    if changes.keys.contains(where: { $0.hasPrefix(SettingKey.registry) }), !runs(.containerd) {
      throw Failure("it uses the machine's runtime; give the mirror to that", .refused)
    }
  }

  /// Refuses programs with which the pods would lose their runtime or their DNS.
  func requireCompanions(in new: ProgramFolder) throws {
    for companion in Component.companions where runs(companion) {
      guard !new.components.contains(companion) else { continue }
      throw Failure("\(new.path) has no \(companion.rawValue), which runs here", .refused)
    }
  }

  /// Waits until the network is what the settings say.
  func settleNetwork() async throws {
    let deadline = now + .seconds(60)
    try await wait { !awaitsPodAddress || now > deadline }
    if has(.network), network.address == nil {
      throw Failure("the network of the pods: \(network.problem ?? "this node got no range")")
    }
  }
}
