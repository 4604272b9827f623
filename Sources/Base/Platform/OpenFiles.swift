package import Glibc

/// The process's limit of open files. Service managers start programs with 1,024, for the sake of
/// `select`. A control-plane node needs one for each follower, and a proxy two for each client.
package enum OpenFiles {
  private static let highestLimit: rlim_t = 1 << 20

  /// The limit that this process was started with, which its child processes get; nil if unknown.
  package static let inherited: rlimit? = {
    var limit = rlimit()
    let code = getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    return code == 0 ? limit : nil
  }()

  /// The descriptors that were open when this was first read. The agent reads it as it starts.
  package static let inheritedDescriptors = Set(descriptors().filter { fcntl($0, F_GETFD) == 0 })

  /// Returns the open descriptors of this process.
  package static func descriptors() -> [Int32] {
    do {
      let listed = try PathReader.names(in: "/proc/self/fd").compactMap { Int32($0) }
      if !listed.isEmpty { return listed }
    } catch {
      // The list itself needs a free descriptor, so each number is tried instead.
    }
    let end = Int32(min(inherited?.rlim_max ?? highestLimit, highestLimit))
    return (0..<end).filter { fcntl($0, F_GETFD) >= 0 }
  }

  /// Raises the limit as far as the system allows, and returns it.
  @discardableResult
  package static func raiseLimit() -> Int {
    guard var limit = inherited else { return 1024 }
    if limit.rlim_cur < limit.rlim_max {
      var raised = limit
      raised.rlim_cur = min(limit.rlim_max, highestLimit)
      if setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &raised) == 0 { limit = raised }
    }
    return Int(clamping: limit.rlim_cur)
  }

  /// The number of open files from which connections are refused. The rest is kept for files and
  /// for commands on this machine.
  package static var ceiling: Int {
    let limit = raiseLimit()
    return limit - min(128, limit / 4)
  }

  /// The largest number of connections that belong to no member and have no request in progress.
  package static var maxPendingConnections: Int { max(16, min(1024, ceiling / 4)) }
}
