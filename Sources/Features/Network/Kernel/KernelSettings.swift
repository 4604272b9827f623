import Glibc
import Platform

/// The switches in /proc/sys that the pods' network needs.
package enum KernelSettings {
  private static let base = "/proc/sys/net/"

  /// Returns what `uname -r` prints.
  static func release() async throws -> String {
    String(
      (try await LocalMachine.text(of: "/proc/sys/kernel/osrelease") ?? "").prefix { $0 != "\n" })
  }

  /// Returns whether the kernel has IPv6.
  static func hasIPv6() async throws -> Bool {
    try await LocalMachine.status(of: base + "ipv6") != nil
  }

  static func forward(isIPv6: Bool) async throws {
    let path = base + (isIPv6 ? "ipv6/conf/all/forwarding" : "ipv4/ip_forward")
    guard try await LocalMachine.text(of: path) != "1\n" else { return }
    // A router ignores the advertisements from which it has its default route, unless told not to.
    if isIPv6 {
      try await change("accept_ra", in: "ipv6/conf", from: "1", to: "2") { $0 != "default" }
    }
    try await set(path, "1")
  }

  /// Each device has its own switch for IPv4, which a new one takes from `default`.
  static func forwardFromPods() async throws {
    try await change("forwarding", in: "ipv4/conf", from: "0", to: "1") {
      $0 == "default" || $0.hasPrefix("veth")
    }
  }

  /// A connection that a dead pod never answered leads the next one from the same port to that pod
  /// again, for two minutes by default. An operator's own value stays.
  static func forgetUnansweredConnectionsSoon() async throws {
    let path = base + "netfilter/nf_conntrack_tcp_timeout_syn_sent"
    guard try await LocalMachine.text(of: path) == "120\n" else { return }
    // A container may forbid it. Pods then wait as long as they do in plain Kubernetes.
    try? await set(path, "4")
  }

  /// Has a device take packets whose answers leave by another one.
  /// - Returns: its earlier value of `rp_filter`; nil if it took them already.
  static func loosenPathFilter(of device: String) async throws -> String? {
    guard let own = try await LocalMachine.text(of: pathFilter(of: device)) else { return nil }
    let all = try await LocalMachine.text(of: pathFilter(of: "all")) ?? ""
    // The kernel takes the larger one. 1 is strict, and 2 is loose.
    guard max(own, all) == "1\n" else { return nil }
    try await set(pathFilter(of: device), "2")
    return own
  }

  /// Takes that back, unless the device is gone or has got another value meanwhile.
  static func restorePathFilter(of device: String, to value: String) async throws {
    guard try await LocalMachine.text(of: pathFilter(of: device)) == "2\n" else { return }
    try await set(pathFilter(of: device), value)
  }

  private static func pathFilter(of device: String) -> String {
    "\(base)ipv4/conf/\(device)/rp_filter"
  }

  /// Changes a switch of those devices that have one value.
  private static func change(
    _ name: String, in directory: String, from old: String, to new: String,
    of isChosen: @escaping @Sendable (String) -> Bool
  ) async throws {
    let devices = try await LocalMachine.read(base + directory) { directory in
      try PathReader.names(in: directory).filter(isChosen).filter {
        try PathReader.text(of: "\(directory)/\($0)/\(name)") == old + "\n"
      }
    }
    for device in devices { try await set("\(base)\(directory)/\(device)/\(name)", new) }
  }

  /// Writes one value.
  package static func set(_ path: String, _ value: String) async throws {
    try await LocalMachine.change(path) { path in
      let descriptor = open(path, O_WRONLY | O_CLOEXEC)
      guard descriptor >= 0 else { throw Failure.system("write", path) }
      defer { close(descriptor) }
      guard FileSystem.write(Array(value.utf8), to: descriptor) else {
        throw Failure.system("write", path)
      }
    }
  }
}
