import Platform

/// The AppArmor profile for containers, on kernels where containerd's own does not work.
///
/// There, a process that `kubectl exec` or a probe starts has the stacked label
/// `PROFILE//&unconfined`. containerd's profile does not know that peer, so such processes cannot
/// signal each other. containerd keeps a profile of its name that is loaded already.
enum ContainerProfile {
  static let name = "cri-containerd.apparmor.d"
  /// With this file, the operator loads a profile of their own.
  static let operatorFile = "/etc/apparmor.d/" + name

  /// Containers may do all but mount, change the kernel through /proc and /sys, read its memory and
  /// firmware, and signal processes outside of containers.
  static var text: String {
    let containers = [name, name + "//&**"]
    let hidden = [
      "/proc/{kcore,kmem,mem,sysrq-trigger}",
      "/sys/{devices/virtual/powercap,firmware,kernel/security}/**",
    ]
    // In /proc, the directories of processes and the limits of shared memory stay writable.
    let readOnly = ["/proc/[^1-9s]**"] + patterns(below: "/proc/s", except: "ys/kernel/shm")
    let rules =
      ["capability", "file", "network", "umount", "deny mount"]
      + ["unconfined", "runc", "crun"].map { "signal (receive) peer=\($0)" }
      + containers.flatMap { ["signal peer=\"\($0)\"", "ptrace peer=\"\($0)\""] }
      + hidden.map { "deny \($0) rwklx" } + readOnly.map { "deny \($0) w" }
      + patterns(below: "/sys/", except: "fs/cgroup").map { "deny \($0) wklx" }
    // With a later ABI, `network` would not cover Unix sockets.
    return """
      abi <abi/3.0>,
      include <tunables/global>
      profile \(name) flags=(attach_disconnected,mediate_deleted) {
        include <abstractions/base>
      \(rules.map { "  \($0),\n" }.joined())}

      """
  }

  /// A denial has no exceptions. So this returns patterns for the paths that begin with `start` and
  /// go on differently from `rest`: one pattern for each place where they can differ first.
  private static func patterns(below start: String, except rest: String) -> [String] {
    rest.indices.map { "\(start)\(rest[..<$0])[^\(rest[$0])]**" }
  }

  /// Loads it, or replaces the one in the kernel. Running containers then follow it, too.
  static func load() async throws {
    // Without the parser, containerd confines no container.
    guard let parser = LocalMachine.find("apparmor_parser"),
      try await LocalMachine.status(of: operatorFile) == nil
    else { return }
    try await LocalMachine.run([parser, "--replace", "--skip-cache"], .init(input: text))
  }
}
