import Basics
import Membership
import NodeKit

/// Decides whether a machine may join, from its request, the cluster and what was observed.
///
/// These rules run on the server that the machine has asked, before the token is spent. The leader
/// then applies those of `Cluster.decide`, which need only the log: the token, the name and the
/// addresses.
///
/// They also judge the workers of MicroK8s, which send no `request`. A rule that needs one passes
/// them.
struct AdmissionRules {
  /// What the server has found out, apart from its log.
  struct Observations {
    var now: Timestamp
    /// Whether muster runs Kubernetes on this server.
    var runsKubernetes = false
    /// Whether a member with the candidate's key still answers at another address.
    var hasOriginalElsewhere = false
  }

  /// What the server does next with a candidate that the rules accept.
  enum Plan: Equatable {
    /// Answers without a change. The answer offers these programs, if any.
    case answerDryRun(offering: ProgramSet?)
    /// Asks the leader to record the candidate.
    case admit
    /// The candidate has to fetch the cluster's programs first.
    case demandPrograms
  }

  private static let largestClockOffset = Duration.seconds(3600)

  let candidate: Candidate
  let cluster: Cluster
  let observed: Observations

  private var request: JoinRequest? { candidate.request }
  private var record: NodeRecord { candidate.record }

  /// Applies all rules. The first that throws gives the refusal.
  func plan() throws -> Plan {
    try requireCloseClock()
    try requireFittingVersion()
    // The refusals after this one reveal something about the cluster.
    try requireInvitation()
    try requireOriginal()
    try requireReadableLog()
    try requireFittingKubernetes()
    try requireSeparateNetworks()
    try requireEncryptingReleases()
    if request?.dryRun == true { return .answerDryRun(offering: offeredPrograms) }
    return offeredPrograms == nil ? .admit : .demandPrograms
  }

  /// Whether the candidate repeats a join that the log already has.
  var isMember: Bool { cluster.activeNode(key: record.key) != nil }

  /// The programs of Kubernetes that the candidate would take, and has not taken yet.
  var offeredPrograms: ProgramSet? {
    request?.takesPrograms == true && !isMember ? cluster.setup.programs : nil
  }

  /// Whether the candidate's pods will need WireGuard.
  var isEncrypted: Bool {
    !isMember && !record.isArbiter && cluster.setup.encrypts(with: record.endpoints.cluster.host)
  }

  // MARK: The rules

  private func requireCloseClock() throws {
    guard let request else { return }
    let offset = Timestamp(milliseconds: request.clock) - observed.now
    let distance = offset.magnitude
    guard distance > Self.largestClockOffset else { return }
    throw AdmissionMessages.clocksDiffer(by: distance)
  }

  private func requireFittingVersion() throws {
    guard let request else { return }
    try VersionRules.requireCurrentRelease(request.version, of: request.name, to: "join")
    try VersionRules.requireSameFormat(request.eventFormat, of: request.name, to: "join")
  }

  private func requireInvitation() throws {
    guard cluster.token(secret: candidate.secret) == nil, !isMember else { return }
    throw Refusal.tokenUnknown
  }

  /// Refuses a copy of a member's data directory.
  private func requireOriginal() throws {
    guard observed.hasOriginalElsewhere, let member = cluster.activeNode(key: record.key) else {
      return
    }
    throw Refusal.identityTaken(record.id, by: member.name)
  }

  private func requireReadableLog() throws {
    guard record.role == .controlPlane else { return }
    try VersionRules.requireReadableLog(
      of: cluster, by: record.name, reading: request?.newestEventFormat, to: "join")
  }

  private func requireFittingKubernetes() throws {
    guard !isMember, offeredPrograms == nil else { return }
    try VersionRules.requireFittingKubernetes(
      of: record, as: record.role, in: cluster, runsKubernetesHere: observed.runsKubernetes,
      to: "join")
  }

  /// Refuses a machine whose neighbours would vanish behind pods or services.
  private func requireSeparateNetworks() throws {
    guard !isMember, !candidate.isFollowing else { return }
    guard let overlap = cluster.setup.ranges?.overlap(with: candidate.networks) else { return }
    throw AdmissionMessages.networksOverlap(overlap)
  }

  /// Refuses a candidate whose pods would be cut off, because some node has no WireGuard yet.
  private func requireEncryptingReleases() throws {
    let row = SettingTable.rows.encryption.definition
    guard request != nil, isEncrypted, let since = row.since else { return }
    let own = "\(row.name) needs muster \(since) or later on \(record.name). Upgrade it first"
    if let why = record.reported.precedes(since) ? own : row.obstacle(in: cluster) {
      throw AdmissionMessages.cannotEncrypt(why)
    }
  }

  // MARK: After the servers have tried to reach the candidate

  /// Refuses a control-plane node unless all servers have reached it.
  /// - Returns: a warning for the candidate's operator, if there is any.
  func judge(_ findings: Reachability.Findings) throws -> String? {
    if let problem = findings.problems.first {
      guard record.role == .worker else {
        throw JoinMessages.unreachable(findings.problems, isWorker: false)
      }
      return AdmissionMessages.unreachableWorker(problem)
    }
    guard findings.unknown.isEmpty else { throw AdmissionMessages.unchecked(findings.unknown) }
    let lacksKubelet = record.kubernetes == nil && !record.isArbiter && offeredPrograms == nil
    return lacksKubelet && cluster.runsKubernetes
      ? AdmissionMessages.withoutKubernetes(record.name) : nil
  }
}
