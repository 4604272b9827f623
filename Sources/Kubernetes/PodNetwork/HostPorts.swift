// The plugin portmap writes the rules of a hostPort once, when its pod starts. After a flush of the
// firewall, it is run again with what the runtime has kept of that call.

import Platform

enum HostPorts {
  private struct Input: Encodable {
    var cniVersion: String
    var name = "muster"
    var type = "portmap"
    var runtimeConfig: PodAttachment.Arguments?
    var prevResult: PodAttachment.Result
  }

  /// A pod that ends loses its rules first, and its address within this time.
  private static let endingTime = Duration.seconds(2)

  /// Writes the rules that running pods have lost.
  static func restore(with plugins: NetworkPlugins) async throws {
    let suspects = Set(try await lost().map(\.containerId))
    guard !suspects.isEmpty else { return }
    try await Task.sleep(for: endingTime)
    for pod in try await lost() where suspects.contains(pod.containerId) {
      try await run("ADD", for: pod, with: plugins)
      // The rule of a pod that has ended meanwhile would keep the port from the next one.
      if try await !running().contains(pod.containerId) {
        try await run("DEL", for: pod, with: plugins)
      }
    }
  }

  private static func running() async throws -> Set<String> {
    Set(try await PodAttachment.running().values)
  }

  private static func lost() async throws -> [PodAttachment] {
    let pods = try await PodAttachment.read(running(), having: #""HostPort":"#).filter(\.hasPorts)
    guard !pods.isEmpty, let iptables = LocalMachine.find("iptables") else { return [] }
    let hasIPv4 = pods[0].result.ips.contains { !$0.address.contains(":") }
    let tool = hasIPv4 ? iptables : iptables.replacing("iptables", with: "ip6tables")
    // The exit code is 1 if the chain is gone.
    let rules = try await LocalMachine.attempt(
      [tool, "--wait", "-t", "nat", "-S", "CNI-HOSTPORT-DNAT"])
    guard rules.code <= 1 else { throw rules.failure(of: tool) }
    return pods.filter { rules.text.firstRange(of: $0.containerId) == nil }
  }

  private static func run(_ command: String, for pod: PodAttachment, with plugins: NetworkPlugins)
    async throws
  {
    let input = Input(
      cniVersion: pod.result.cniVersion, runtimeConfig: pod.capabilityArgs, prevResult: pod.result)
    let namespace = pod.result.interfaces.compactMap(\.sandbox).first ?? ""
    try await LocalMachine.run(
      [
        "env", "CNI_COMMAND=\(command)", "CNI_CONTAINERID=\(pod.containerId)",
        "CNI_NETNS=\(namespace)", "CNI_IFNAME=\(pod.ifName)", "CNI_PATH=\(plugins.programs)",
        plugins.path(of: "portmap"),
      ], .init(input: String(decoding: try JSON.encode(input), as: UTF8.self)))
  }
}
