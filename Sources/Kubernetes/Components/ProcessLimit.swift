import Platform

/// How many processes and threads a pod may have.
enum ProcessLimit {
  /// The kernel's own default for `pid_max`.
  private static let usualCapacity = 32768
  private static let known = Shared<Int?>(nil)

  /// Returns half of what the kernel allows. It is read once, since a new value restarts the
  /// kubelet.
  static func ofPod() throws -> Int {
    if let limit = known.value { return limit }
    let capacities = try ["pid_max", "threads-max"].compactMap { name in
      try ProcFiles.read("/proc/sys/kernel/\(name)").flatMap { Int($0.prefix(while: \.isNumber)) }
    }
    let limit = (capacities.min() ?? usualCapacity) / 2
    known.replace(by: limit)
    return limit
  }
}
