// A kube-proxy that finds no API server doubles its pause between attempts, up to a minute. Its
// machine's Services follow no change during that pause, so it is restarted. Its rules stay.

import Logging

/// Notices when a node reaches an API server again after a long time.
struct APIContact {
  /// After this time, a client pauses for longer than its restart takes.
  static let longGap = Duration.seconds(10)

  /// Since when the node has reached none; nil while it does.
  var lostAt: Duration?

  /// Returns whether this observation ends a long gap.
  mutating func observe(isInContact: Bool, at now: Duration) -> Bool {
    let since = lostAt ?? now
    lostAt = isInContact ? nil : since
    return isInContact && now - since >= Self.longGap
  }
}

extension APIContact {
  /// The contact of components that have outlived the last agent, whose proxy they need.
  init(after records: ComponentRecords, at now: Duration) {
    let isCrashLoop = records.unsteadyStarts ?? 0 >= 3
    lostAt = isCrashLoop ? now - Self.longGap : records.endedAt.map { .nanoseconds($0) }
  }
}

extension Supervisor {
  /// Has kube-proxy restarted when it can reach an API server again after a long time.
  func checkContact(_ state: ComponentState) async {
    guard state.process != nil else { return contact = APIContact() }
    guard contact.observe(isInContact: await host.reachesAPIServer(), at: now) else { return }
    logger.info("kube-proxy had no API server for a while, and restarts to catch up at once")
    state.mustRestart = true
  }
}
