package import Basics
import Membership
import Platform
package import PodNetwork

/// What the probes of a node can try at one moment.
package struct ProbeTargets: Sendable {
  /// Something that a probe needs.
  package enum Target<Value: Sendable>: Sendable {
    /// This node does not have it, so it is not tried.
    case absent
    /// It is not ready. If that lasts, the component's own report says why.
    case starting
    case ready(Value)

    var isReady: Bool { if case .ready = self { true } else { false } }
  }

  package var runtime: Target<any PodStarter> = .absent
  /// Whether the pods have muster's network.
  package var hasNetwork: Bool = false
  /// The addresses of the Services `kube-dns` and `kubernetes`.
  package var dns: Target<Host> = .absent
  package var service: Target<Host> = .absent
  package var domain: String = ""

  /// Differs from an earlier one if a probe can now try more, or less.
  var readyTargets: [Bool] { [runtime.isReady, dns.isReady, service.isReady] }

  /// Whether something that pods call is not ready yet.
  package var isNetworkStarting: Bool {
    [dns, service].contains { if case .starting = $0 { true } else { false } }
  }
}

extension Supervisor {
  /// Whether the setting `probes` is on.
  package var hasProbes: Bool { SettingTable.rows.probes.value(in: records.settings(of: .kubelet)) }

  /// Whether the node has probes. It is also true while the settings of a node with muster's
  /// programs are not known.
  package var mayHaveProbes: Bool { hasProbes || awaitsSettings && node.hasManagedPrograms }

  /// Nil while nothing is to be tried.
  package var probeTargets: ProbeTargets? {
    get async {
      guard hasProbes, !records.isStopped else { return nil }
      let settings = records.settings(of: .kubelet)
      var targets = ProbeTargets()
      targets.runtime = runtimeTarget
      targets.hasNetwork = records.has(.network) && PodRanges(settings[SettingKey.podRange]) != nil
      let services = settings[SettingKey.serviceRange].flatMap(AddressRange.list)?.first
      guard let services, runs(.proxy) else { return targets }
      let hasServices = await host.reachesAPIServer() && forwardsServices
      targets.service = hasServices ? .ready(services[1]) : .starting
      guard runs(.dns) else { return targets }
      targets.dns = hasServices && isReady(.dns) ? .ready(services[10]) : .starting
      targets.domain = states[.dns]?.plan?.domain ?? ""
      return targets
    }
  }

  private func isReady(_ component: Component) -> Bool { states[component]?.isReady == true }

  /// The machine's own runtime is left alone, since it would pull its image from the internet.
  private var runtimeTarget: ProbeTargets.Target<any PodStarter> {
    guard OwnRuntime.pauseTarball != nil, node.hasManagedPrograms else { return .absent }
    guard programs.main != nil, let kubelet = states[.kubelet]?.plan else { return .starting }
    guard let directory = machine.ownRuntime, kubelet.runtime == OwnRuntime.socket else {
      return .absent
    }
    let hasNetwork = records.has(.network)
    guard isReady(.containerd), isReady(.kubelet), prerequisites.hasPauseImage,
      !hasNetwork || prerequisites.network.address != nil
    else { return .starting }
    var plugins = NetworkPlugins()
    plugins.source = directory
    let driver = kubelet.flags["cgroup-driver"]
    return .ready(
      RuntimeClient(
        socket: OwnRuntime.socket,
        usesSystemd: driver.map { $0 == "systemd" } ?? machine.usesSystemdCgroups,
        hasOwnNetwork: hasNetwork,
        files: ProgramSet.runtimeTools.map { "\(directory)/\($0)" } + plugins.files,
        configurations: plugins.configurations, clock: clock))
  }
}
