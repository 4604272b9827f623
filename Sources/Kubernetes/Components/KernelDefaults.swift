package import NodeKit
import Platform
import PodNetwork

/// The kernel's settings as they were before Kubernetes first ran on this machine.
package struct KernelDefaults: Sendable {
  private static let forwarding = ["net/ipv4/ip_forward", "net/ipv6/conf/all/forwarding"]
  /// What the kubelet, kube-proxy and muster set. The last value is the kernel's own, for a setting
  /// that was not noted: its module was not loaded yet, or release 0.4.0 has set up the node.
  private static let changes: [(name: String, value: String, usual: String?)] = [
    ("net/ipv4/conf/all/route_localnet", "1", "0"),
    ("net/netfilter/nf_conntrack_tcp_timeout_syn_sent", "4", "120"),
    ("net/netfilter/nf_conntrack_tcp_timeout_established", "86400", "432000"),
    ("net/netfilter/nf_conntrack_tcp_timeout_close_wait", "3600", "60"),
    ("vm/overcommit_memory", "1", nil), ("vm/panic_on_oom", "0", nil), ("kernel/panic", "10", nil),
    ("kernel/panic_on_oops", "1", nil),
    (forwarding[0], "1", nil), (forwarding[1], "1", nil),
  ]

  private let directory: DataDirectory

  package init(_ directory: DataDirectory) { self.directory = directory }

  private var file: String { directory.components + "/kernel-defaults.json" }

  private func value(of name: String) async throws -> String? {
    try await LocalMachine.text(of: "/proc/sys/" + name).map { String($0.prefix { $0 != "\n" }) }
  }

  /// Notes them, unless Kubernetes has changed them already.
  package func note() async throws {
    guard !directory.exists(file), try !directory.hasRunKubernetes else { return }
    var values: [String: String] = [:]
    for change in Self.changes { values[change.name] = try await value(of: change.name) }
    try directory.write(try JSON.encode(values), to: file)
  }

  /// Puts back those that have Kubernetes's value, unless something else may need that.
  func restore() async throws {
    let noted = try directory.read(file).map { try JSON.decode([String: String].self, $0) } ?? [:]
    let kept = try await configured() + (routesForOthers() ? Self.forwarding.map { $0 + "=1" } : [])
    try await tryAll(Self.changes.filter { !kept.contains("\($0.name)=\($0.value)") }) { change in
      guard let old = noted[change.name] ?? change.usual, old != change.value,
        try await value(of: change.name) == change.value
      else { return }
      try await KernelSettings.set("/proc/sys/" + change.name, old)
    }
  }

  /// Returns what the machine sets at each boot, like `kernel/panic=10`.
  private func configured() async throws -> [String] {
    var lines: [Substring] = []
    for path in try await LocalMachine.names(in: "/etc/sysctl.d").filter({ $0.hasSuffix(".conf") })
      .map({ "/etc/sysctl.d/" + $0 }) + ["/etc/sysctl.conf"]
    {
      lines += try await LocalMachine.text(of: path)?.split(separator: "\n") ?? []
    }
    return lines.map { String($0.filter { !$0.isWhitespace }.replacing(".", with: "/")) }
  }

  /// Returns whether the machine has a bridge, as Docker makes one, or the device of a VPN.
  private func routesForOthers() async throws -> Bool {
    try await LocalMachine.read("/sys/class/net") { path in
      try PathReader.names(in: path).filter { $0 != "bonding_masters" }.contains {
        try PathReader.exists("\(path)/\($0)/bridge")
          || PathReader.text(of: "\(path)/\($0)/type") == "65534\n"
      }
    }
  }
}
