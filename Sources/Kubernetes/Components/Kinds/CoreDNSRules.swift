import Basics
import Membership
import Platform

/// CoreDNS is an add-on. With muster's network, it listens at the node's address among the pods.
final class CoreDNSRules: ComponentRules {
  /// The version of the network that the last round saw.
  private var networkVersion = 0

  override var prerequisites: [Component] { [.kubelet] }

  override func isEnabled(on supervisor: isolated Supervisor) -> Bool {
    AddOn.dns.isOn(in: supervisor.records.settings(of: .dns))
  }

  /// It waits for its address, and is planned anew when the network has changed.
  override func mayPlan(_ state: ComponentState, on supervisor: isolated Supervisor) -> Bool {
    let version = supervisor.prerequisites.networkVersion
    if version != networkVersion { state.nextCheck = .zero }
    networkVersion = version
    let awaitsAddress =
      supervisor.records.has(.network) && supervisor.prerequisites.network.isPending
    return !awaitsAddress
  }

  override func mayStart(_ state: ComponentState, on supervisor: isolated Supervisor) async -> Bool
  {
    if state.process == nil || state.mustRestart {
      guard supervisor.hasAttachedKubelet else { return false }
    } else {
      // The old process goes on, since a new one knows no name until it reaches an API server.
      guard await supervisor.host.reachesAPIServer() else { return false }
    }
    return await super.mayStart(state, on: supervisor)
  }

  override func explained(_ line: String, on supervisor: isolated Supervisor) -> String {
    let node = supervisor.node
    let digest = SettingKey.fileDigest(
      in: supervisor.records.settings(of: .dns)[SettingKey.dnsZones])
    guard let zones = digest.flatMap(SettingFiles(node.directory, as: node.role).read) else {
      return line
    }
    let file = ComponentFile.dnsConfiguration.path(in: node.directory)
    // CoreDNS's own words are reported either way. The file only adds the place in the zones.
    guard let configuration = try? PathReader.text(of: file) else { return line }
    return NodeDNS.locating(line, in: configuration, zones: String(decoding: zones, as: UTF8.self))
  }

  /// Refuses to turn the add-on on without its program.
  func requirePossible(_ changes: [String: String], on supervisor: isolated Supervisor) throws {
    if AddOn.dns.isOn(in: changes), isMissing(on: supervisor) {
      throw Failure(
        "\(supervisor.programPath) has no coredns. Put CoreDNS's program there", .refused)
    }
  }

  private func isMissing(on supervisor: isolated Supervisor) -> Bool {
    supervisor.programs.main?.components.contains(.dns) == false
  }

  // MARK: Status

  func trouble(on supervisor: isolated Supervisor) -> String? {
    guard supervisor.records.has(.dns), isMissing(on: supervisor) else { return nil }
    return "pods cannot resolve names, since \(supervisor.programPath) has no coredns"
  }

  func note(on supervisor: isolated Supervisor) -> String? {
    guard supervisor.machine.resolvesOnLoopback, !supervisor.records.has(.dns) else { return nil }
    return "/etc/resolv.conf has only a nameserver on loopback, which pods do not reach; muster's "
      + "own DNS does: muster enable dns"
  }
}
