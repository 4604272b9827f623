import Basics
import Membership
package import Projections

/// What `muster status` prints as JSON or YAML, and the answer to `GET /v1/status?format=json`. Its
/// keys are stable. A key that release 0.1.0 lacks is optional, so it reads any agent's answer.
package struct StatusAnswer: Codable, Sendable {
  /// What the log or the observation supports.
  package struct Assessment: Codable, Sendable {
    package var highAvailability: Bool
    package var canLose: Int
    package var quorumHeld: Bool
    package var healthy: [String]
    package var by: String?
    package var ageMilliseconds: Int64?
  }
  /// A failure domain with voters in it.
  package struct Domain: Codable, Sendable {
    package var name: String
    package var voters: Int
    package var healthy: Int
    /// Whether losing the whole domain would stop the cluster.
    package var critical: Bool
  }
  /// One member, or a node that has left.
  package struct Node: Codable, Sendable {
    package var id: String
    package var name: String
    package var role: String
    package var status: String
    package var state: String
    /// Why its Node is not Ready; else left out.
    package var reason: String?
    /// True while its Node is within the time for a start; else left out.
    package var starting: Bool?
    package var datastoreRole: String?
    package var leader: Bool
    package var address: String
    package var datastoreAddress: String?
    package var apiserverAddress: String?
    package var failureDomain: String
    package var version: String
    package var ageSeconds: Int64
    package var contactMilliseconds: Int64?
    package var index: UInt64?
    package var lag: UInt64?
    package var joinIndex: UInt64
    /// True for an arbiter; else left out.
    package var arbiter: Bool?
    package var kubernetesVersion: String?
  }
  /// A Boolean that is encoded as null if it is unknown.
  package struct NullableBool: Codable, Sendable {
    package var value: Bool?

    init(_ value: Bool?) { self.value = value }
    package init(from decoder: any Decoder) throws { value = try Bool?(from: decoder) }
    package func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
  }

  package var schemaVersion = 1
  /// Null for a past state.
  package var running: NullableBool
  package var highAvailability: Bool
  package var canLose: Int
  package var quorumHeld: Bool
  /// Why a past moment is unknown; else left out. The three keys above then promise nothing.
  package var unknown: String?
  package var summary: String
  package var critical: [String]
  package var uncounted: [String]
  /// Left out unless muster runs Kubernetes.
  package var readyAPIServers: [String]?
  package var failureDomains: [Domain]
  package var recorded: Assessment
  package var observed: Assessment?
  package var leader: String?
  /// The time since the answering node was last in contact with a leader, if no leader confirmed
  /// the answer.
  package var sinceLeaderMilliseconds: Int64?
  package var term: UInt64
  package var masters: [String]
  package var standbys: [String]
  package var index: UInt64
  package var time: String
  package var cluster: String
  package var incarnation: UInt64
  package var pending: String?
  package var rollout: String?
  /// Left out if no node differs.
  package var differences: [String]?
  /// The add-ons that are enabled. Left out if the cluster has no settings.
  package var addons: [String]?
  package var troubles: [NodeProblem]
  package var alerts: [Alert]?
  /// Left out for a past state.
  package var datastore: DatastoreCondition?
  package var timeAheadMilliseconds: Int64?
  /// Why nodes that are in contact elect no leader; null if that is not the case.
  package var standstill: String?
  package var next: String?
  package var confirmed: Bool
  /// Whether the state was replayed from the log for a chosen index. Values that only live
  /// observation gives are null then.
  package var replayed: Bool
  package var answeredBy: String?
  package var backup: BackupReport?
  package var nodes: [Node]

  /// Why no further node should be restarted yet; nil once the datastore is healthy, every voter
  /// counts and two API servers are ready. A cluster with fewer than three voters, or with one API
  /// server, tolerates no failure, so high availability is not required.
  package var restartObstacle: String? {
    if let obstacle = datastore?.obstacle { return obstacle }
    guard leader != nil, confirmed else { return "no leader has confirmed the state yet" }
    guard uncounted.isEmpty else {
      return "\(joinedList(uncounted, "and")) \(uncounted.count == 1 ? "does" : "do") not count now"
    }
    let servers = nodes.count { $0.datastoreRole != nil && $0.arbiter != true }
    if let ready = readyAPIServers, ready.count < 2, servers >= 2, masters.count >= 3 {
      return ready.first.map { "only \($0) has a ready API server" } ?? "no API server is ready"
    }
    return pending
  }
}

extension LocalClient {
  /// Returns the agent's status.
  /// - Throws: the errors of `call`.
  package func status(timeout: Duration) async throws -> StatusAnswer {
    try await call(API.status.with(.format, "json"), as: StatusAnswer.self, timeout: timeout)
  }
}
