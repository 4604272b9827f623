/// The command for a program that goes through whole volumes.
///
/// The agent is the first to get a processor, and the last to be killed for memory. These programs
/// must not inherit that, so each gets a scope of systemd, which ends with the agent.
struct LowPriorityCommand {
  let words: [String]
  let variables: [String: String]

  private static let scope: [String] = {
    let groups = (ProcFiles.text("/proc/self/cgroup") ?? "").split(separator: "\n")
    let unit = groups.compactMap { $0.split(separator: "/").last }.first {
      $0.hasSuffix(".service")
    }
    guard ServiceNotification.isRunBySystemd, let unit else { return [] }
    return [
      "systemd-run", "--quiet", "--scope", "--collect", "--description=a job of muster on volumes",
      "--property=CPUWeight=50", "--property=BindsTo=\(unit)", "--property=TimeoutStopSec=5", "--",
    ]
  }()

  /// The program's words travel in a variable, since systemd-run of some releases replaces what
  /// follows a dollar sign.
  init(_ program: [String], in directory: String) {
    let script =
      "echo 200 >/proc/self/oom_score_adj; cd \(shellQuoted(directory)) && exec "
      + program.map(shellQuoted).joined(separator: " ")
    words = Self.scope + ["sh", "-c", "eval \"`printenv JOB_SCRIPT`\""]
    variables = ["JOB_SCRIPT": script, "TZ": "UTC", "LC_ALL": "C"]
  }
}
