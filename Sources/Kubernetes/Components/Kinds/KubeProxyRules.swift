import Basics
import Logging
import Membership
import Platform

/// A kube-proxy that finds no API server doubles its pause between attempts, up to a minute. Its
/// machine's Services follow no change during that pause, so it is restarted. The firewall rules
/// that it has made stay.
final class KubeProxyRules: ComponentRules {
  private var contact = APIContact()
  /// Whether such a restart is due, or has not yet given a ready kube-proxy.
  private var isCatchingUp = false
  /// Whether the kernel has its rules. They come some time after its first answer, and outlast it.
  private(set) var hasWrittenRules = false

  override var prerequisites: [Component] { [.kubelet] }

  override func roundsWillBegin(_ state: ComponentState, on supervisor: isolated Supervisor) {
    contact = APIContact(after: supervisor.records, at: supervisor.now)
    isCatchingUp = state.process != nil && contact.isLongLost(at: supervisor.now)
    hasWrittenRules = state.process != nil
    supervisor.records.endedAt = nil
  }

  override func reset() {
    super.reset()
    hasWrittenRules = false
  }

  override func roundsDidEnd(on supervisor: isolated Supervisor) {
    let lastContact = contact.lostAt ?? supervisor.now
    supervisor.records.endedAt = lastContact.nanoseconds
  }

  override func didObserve(_ state: ComponentState, on supervisor: isolated Supervisor) async {
    guard state.process != nil else {
      contact = APIContact()
      isCatchingUp = false
      return
    }
    await lookForRules(of: state, on: supervisor)
    let isInContact = await supervisor.host.reachesAPIServer()
    guard contact.observe(isInContact: isInContact, at: supervisor.now) else {
      // Without an API server, other reports name the cause.
      if !isInContact || state.isReady && !state.mustRestart { isCatchingUp = false }
      return
    }
    isCatchingUp = true
    supervisor.logger.info(
      "kube-proxy had no API server for a while, and restarts to catch up at once")
    state.mustRestart = true
  }

  /// Its metrics say when the rules are there. If an operator has turned those off, a process that
  /// has been ready for a while counts, too.
  private func lookForRules(of state: ComponentState, on supervisor: isolated Supervisor) async {
    if state.verdict == .stable { hasWrittenRules = true }
    guard !hasWrittenRules, state.isReady, let plan = state.plan, let url = plan.metricsURL,
      let metrics = await supervisor.probe.page(at: url)
    else { return }
    let families = (AddressRange.list(plan.ranges.services) ?? []).map(\.isIPv6)
    if Self.hasSynced(families, by: metrics) { hasWrittenRules = true }
  }

  /// Returns whether its metrics show a first sync of some families.
  /// - Parameter families: true for IPv6.
  static func hasSynced(_ families: [Bool], by metrics: String) -> Bool {
    let name = "kubeproxy_sync_proxy_rules_last_timestamp_seconds"
    let samples = metrics.utf8.split(separator: UInt8(ascii: "\n"))
      .filter { $0.starts(with: name.utf8) }
      .map { String(decoding: $0, as: UTF8.self).split(separator: " ") }
    let synced = samples.filter { $0.count == 2 && Double($0[1]) ?? 0 > 0 }.map { $0[0] }
    // Before Kubernetes 1.33, there is one sample for both families.
    if synced.contains(name[...]) { return true }
    return !families.isEmpty
      && families.allSatisfy { synced.contains("\(name){ip_family=\"IPv\($0 ? 6 : 4)\"}") }
  }

  override func mayStart(_ state: ComponentState, on supervisor: isolated Supervisor) async -> Bool
  {
    // It needs the Node that the kubelet registers.
    if state.process == nil, !supervisor.hasAttachedKubelet { return false }
    return await super.mayStart(state, on: supervisor)
  }

  func trouble(on supervisor: isolated Supervisor) -> String? {
    guard supervisor.runsKubeProxy else { return nil }
    if isCatchingUp {
      return "kube-proxy is still catching up, so Services do not follow their pods yet"
    }
    // One that fails is reported as such.
    let isStarting = supervisor.states[.proxy]?.failure == nil && !supervisor.forwardsServices
    return isStarting ? "kube-proxy is still starting, so no Service is forwarded yet" : nil
  }
}

/// Notices when a node reaches an API server again after a long time.
struct APIContact {
  /// After this time, a client pauses for longer than its restart takes.
  static let longGap = Duration.seconds(10)

  /// Since when the node has reached none; nil while it does.
  var lostAt: Instant?

  func isLongLost(at now: Instant) -> Bool { lostAt.map { now - $0 >= Self.longGap } ?? false }

  /// Returns whether this observation ends a long gap.
  mutating func observe(isInContact: Bool, at now: Instant) -> Bool {
    let endsLongGap = isInContact && isLongLost(at: now)
    lostAt = isInContact ? nil : lostAt ?? now
    return endsLongGap
  }
}

extension APIContact {
  /// An agent is in a crash loop after this many short runs in a row.
  private static let crashLoopStarts = 3

  /// The contact of components that have outlived the last agent, whose proxy they need.
  init(after records: ComponentRecords, at now: Instant) {
    let isCrashLoop = (records.unsteadyStarts ?? 0) >= Self.crashLoopStarts
    lostAt = isCrashLoop ? now - Self.longGap : records.endedAt.map { Instant(nanoseconds: $0) }
  }
}

extension Supervisor {
  /// Whether kube-proxy has a process here. Some network plugins replace it.
  package var runsKubeProxy: Bool { states[.proxy]?.process != nil }

  /// The id of that process while a restart would have it write all its rules: it has finished its
  /// start, and the node reaches an API server.
  package var kubeProxyProcess: Int32? {
    get async {
      guard await host.reachesAPIServer(), let state = states[.proxy] else { return nil }
      return state.verdict == .starting || state.mustRestart ? nil : state.process?.pid
    }
  }

  /// Has the next round restart kube-proxy. Its rules stay meanwhile.
  package func restartKubeProxy() {
    states[.proxy]?.mustRestart = true
    wake()
  }

  /// Whether the addresses of Services lead to their pods here. True if muster runs no kube-proxy.
  package var forwardsServices: Bool {
    !runs(.proxy) || rules.kubeProxy.hasWrittenRules || states[.proxy]?.verdict == .stable
  }
}
