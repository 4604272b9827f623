import Logging
import Membership
import NodeKit
import Platform
import Replication

/// Has the log record this node's addresses and version, whenever they are announced.
struct EndpointReporter: NodeService {
  let announcements: VersionSignal
  /// Announcements up to this one were for an earlier role.
  let after: UInt64
  /// Submits what the log lacks, and returns the outcome; nil if it lacks nothing.
  let report: @Sendable () async -> RequestOutcome?
  /// Returns the pause before another attempt.
  let pause: @Sendable () -> Duration
  /// Begins the warning about a refusal.
  let refusal: String
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    var handled = after
    while case let version = await announcements.wait(above: handled), !Task.isCancelled {
      switch await report() {
      case nil, .committed: handled = version
      case .refused(_, _, let message):
        logger.warning("\(refusal): \(message)")
        handled = version
      case .unknown, .notLeader: await clock.sleep(pause())
      }
    }
  }
}

extension ControlPlane {
  /// Submits this node's addresses, version and readiness; returns nil if the log has them.
  /// - Parameter isReady: whether the API server is ready; nil keeps the recorded state of a real
  ///   one. The embedded API server is ready whenever this node is.
  func report(_ settings: AgentSettings, isReady: Bool?, timeout: Duration) async -> RequestOutcome?
  {
    guard let ownID = context.file.nodeID else { return nil }
    let recorded = await driver.withReplica { $0.cluster.node(ownID) }
    let isReady =
      settings.apiserverEndpoint == nil
      ? !settings.isArbiter : isReady ?? recorded?.apiserverReady ?? false
    let update = EndpointRefreshed(ownID, as: .controlPlane, settings, isReady: isReady)
    return recorded?.matches(update) == true
      ? nil : await driver.submit(update.request(by: settings.name), timeout: timeout)
  }
}

extension WorkerNode {
  /// Submits this worker's address and version. The log appends nothing if they are unchanged.
  func report(_ settings: AgentSettings) async -> RequestOutcome? {
    guard let ownID = context.file.nodeID else { return nil }
    let request = EndpointRefreshed(ownID, as: .worker, settings, isReady: false).request(
      by: settings.name)
    // Any failure leads to another attempt.
    return (try? await submit(request, timeout: .seconds(30))) ?? .notLeader(leader: nil)
  }
}

extension EndpointRefreshed {
  fileprivate init(_ node: NodeID, as role: NodeRole, _ settings: AgentSettings, isReady: Bool) {
    self.init(
      node: node, endpoints: settings.endpoints(for: role), apiserverReady: isReady,
      version: settings.reportedVersion(for: role).field)
  }

  fileprivate func request(by actor: String) -> Request {
    Request(id: .generate(), command: .refreshEndpoints(self), actor: actor, origin: node)
  }
}
