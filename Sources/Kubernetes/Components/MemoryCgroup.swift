import Platform

/// Without the memory cgroup no container starts, although the Node may be Ready. Raspberry Pi OS
/// boots without it.
package enum MemoryCgroup {
  /// Says that this machine lacks it, and what to do; nil if it has it, or if that is not known.
  package static let obstacle: String? = obstacle(
    controllers: ProcFiles.text("/sys/fs/cgroup/cgroup.controllers"),
    table: ProcFiles.text("/proc/cgroups"))

  /// - Parameters:
  ///   - controllers: the list of cgroup v2; nil on a machine with v1.
  ///   - table: that of v1. Its columns are the name, two numbers, and 1 if it is enabled.
  static func obstacle(controllers: String?, table: String?) -> String? {
    let listed = controllers.map { $0.split(whereSeparator: \.isWhitespace).contains("memory") }
    let enabled = table.map { table in
      table.split(separator: "\n").contains { $0.hasPrefix("memory\t") && $0.hasSuffix("\t1") }
    }
    guard listed ?? enabled == false else { return nil }
    return
      "the kernel offers no memory cgroup, so no container can start. Add cgroup_enable=memory "
      + "to its command line (on a Raspberry Pi: /boot/firmware/cmdline.txt), take "
      + "cgroup_disable=memory out if it is there, and reboot"
  }
}
