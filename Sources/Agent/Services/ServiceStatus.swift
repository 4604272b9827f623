import Platform

/// Keeps the line that `systemctl status muster` shows up to date. It depends on time and on live
/// observation, which have no signal.
struct ServiceStatus: NodeService {
  let line: @Sendable () async -> String
  let send: @Sendable (String) -> Void
  let clock: any ServiceClock

  func run() async {
    var reported = ""
    // A node that has just started soon finds a leader.
    while await clock.tick(every: .seconds(4)) {
      let status = await line()
      if status != reported, !Task.isCancelled { send("STATUS=\(status)") }
      reported = status
    }
  }
}
