// The routes of an agent: the method, path and types of each, and who may call it. A feature adds
// its own in one file, such as VolumeRoutes.swift. Servers and clients know routes only from these
// files, and the server checks the access before a handler runs.

package import Membership
import NIOHTTP1
package import Projections

/// The routes of the admin socket and the cluster port.
package enum API {
  package typealias Get<Answer: Codable & Sendable> = Route<Nothing, Answer>

  // MARK: The agent

  package static let live = Get<String>(.GET, "/livez", .anyone)
  package static let ready = Get<String>(.GET, "/readyz", .anyone)
  package static let healthy = Get<String>(.GET, "/healthz", .anyone)
  package static let version = Get<[String: String]>(.GET, "/version", .anyone)
  package static let metrics = Get<String>(.GET, "/metrics", .controlPlane)
  package static let options = Get<OptionsReport>(.GET, "/v1/node/options", .local)
  package static let waiting = Get<String>(.GET, "/v1/node/waiting", .local)
  package static let observation = Get<ObservationAnswer>(.GET, "/v1/node/observation", .local)

  // MARK: The cluster's state

  package static let status = Get<StatusReport>(.GET, "/v1/status", .member)
  package static let nodes = Get<NodeTable>(.GET, "/v1/nodes", .member)
  package static let health = Get<Health>(.GET, "/v1/health", .member)
  package static let endpoints = Get<EndpointsAnswer>(.GET, "/v1/endpoints", .member)
  package static let whatIf = Get<Preview>(.GET, "/v1/what-if", .member)
  package static let policy = Get<PolicySettings>(.GET, "/v1/policy", .member)
  package static let tokens = Get<String>(.GET, "/v1/tokens", .controlPlane)
  package static let datastore = Get<DatastoreAnswer>(.GET, "/v1/datastore", .member)

  // MARK: Its history

  package static let events = Get<String>(.GET, "/v1/events", .controlPlane)
  package static let log = Get<LogPosition>(.GET, "/v1/log", .controlPlane)
  package static let digests = Get<DigestsAnswer>(.GET, "/v1/log/digests", .controlPlane)
  package static let replica = Get<ReplicaAnswer>(.GET, "/v1/log/replica", .controlPlane)
  package static let replicas = Get<ReplicasAnswer>(.GET, "/v1/log/replicas", .controlPlane)
  package static let pageLink = Route<Nothing, PageLink>(.POST, "/v1/ui/link", .local)
  /// Takes a link's secret from anyone, and shows the page to a `reader`.
  package static let page = Get<String>(.GET, "/ui", .anyone)
  package static let pageEvents = Get<String>(.GET, "/ui/events", .reader)

  // MARK: Commands for the cluster

  package static let invite = Route<InvitationRequest, Invitation>(
    .POST, "/v1/tokens", .controlPlane)
  package static let revoke = Route<Nothing, Appended>(
    .POST, "/v1/tokens/:id/revoke", .controlPlane)
  package static let remove = Route<RemovalRequest, Appended>(
    .POST, "/v1/nodes/remove", .controlPlane)
  package static let maintenance = Route<MaintenanceRequest, Appended>(
    .POST, "/v1/nodes/maintenance", .controlPlane)
  package static let changePolicy = Route<PolicySettings, Appended>(
    .POST, "/v1/policy", .controlPlane)
  /// A request and its outcome in Protobuf. A worker may only send commands about itself.
  package static let commands = Route<[UInt8], [UInt8]>(.POST, "/v1/commands", .member)
  /// Like `commands`, for a worker that leaves. The answer also says what became of its pods.
  package static let depart = Route<[UInt8], DepartureAnswer>(
    .POST, "/v1/departure", .member, on: .cluster)
  package static let forecast = Route<[UInt8], Forecast>(.POST, "/v1/forecast", .controlPlane)

  // MARK: Commands for this node

  package static let join = Route<LocalJoin, ProgressLine>(.POST, "/v1/node/join", .local)
  package static let leave = Route<LocalLeave, ProgressLine>(.POST, "/v1/node/leave", .local)
  package static let changeRole = Route<LocalRoleChange, ProgressLine>(
    .POST, "/v1/node/role", .local)
  package static let recoveryPlan = Get<RecoveryAnswer>(.GET, "/v1/node/recovery", .local)
  package static let recover = Route<LocalRecovery, ProgressLine>(
    .POST, "/v1/node/recovery", .local)
  package static let rejoin = Route<LocalRejoin, ProgressLine>(.POST, "/v1/node/rejoin", .local)
  package static let acceptLoss = Route<Nothing, String>(.POST, "/v1/node/accept-loss", .local)
  package static let replaceDatastore = Route<Nothing, DatastoreAnswer>(
    .POST, "/v1/datastore/replace", .local)
  package static let backup = Get<BackupStatus>(.GET, "/v1/backup", .local)
  package static let recordBackup = Route<BackupNotice, Appended>(.POST, "/v1/backup", .local)
  package static let recordIncompleteBackup = Route<IncompleteBackup, Nothing>(
    .POST, "/v1/backup/incomplete", .local)
  package static let components = Get<ComponentsAnswer>(.GET, "/v1/kubernetes", .local)
  package static let changeComponents = Route<ComponentsChange, ProgressLine>(
    .POST, "/v1/node/kubernetes", .local)
  package static let rotateCA = Route<LocalRotation, ProgressLine>(
    .POST, "/v1/node/rotate-ca", .local)

  // MARK: Membership, between nodes

  package static let admit = Route<JoinRequest, JoinAnswer>(.POST, "/v1/join", .newcomer)
  /// Proves to a machine that has only the secret of an invitation whom it talks to.
  package static let invitationProof = Get<String>(.GET, "/v1/join/proof", .anyone, on: .cluster)
  /// Tells a worker the control plane, of which it may know no node.
  package static let serverNotice = Route<ServerNotice, Nothing>(
    .POST, "/v1/servers", .anyKey, on: .cluster)
  /// What this node lacks of that which the node with the id `node` has, each with the reason. With
  /// the parameter `fetch`, it fetches that.
  package static let takeOver = Route<Nothing, [String: String]>(
    .POST, "/v1/handover", .controlPlane, on: .cluster)
  /// The digests of all files that settings have named.
  package static let settingFiles = Get<[String]>(
    .GET, "/v1/handover/files", .controlPlane, on: .cluster)
  /// Stores a key of backups that the caller is going to delete.
  package static let keepBackupKey = Route<[UInt8], Nothing>(
    .POST, "/v1/handover/backup-key", .member, on: .cluster)
  package static let membershipState = Get<SelfAnswer>(.GET, "/v1/self", .anyKey)
  package static let membership = Get<JoinAnswer>(.GET, "/v1/membership", .anyKey)
  package static let succession = Route<SuccessionNotice, SuccessionAnswer>(
    .POST, "/v1/succession", .anyKey)
  package static let role = Get<RoleAnswer>(.GET, "/v1/role", .peer)
  package static let reach = Route<ReachRequest, ReachAnswer>(.POST, "/v1/reach", .peer)
  package static let arbiter = Route<Nothing, Nothing>(.POST, "/v1/arbiter", .peer, on: .cluster)
  /// The caller says whether it stops in order, or runs again.
  package static let stops = Route<Bool, Nothing>(.POST, "/v1/stops", .member, on: .cluster)
  /// Succeeds once this server's disks have taken a write.
  package static let diskTrial = Route<Nothing, Nothing>(
    .POST, "/v1/disk-trial", .controlPlane, on: .cluster)
  package static let holdings = Get<NodeInventory>(.GET, "/v1/recovery", .anyKey, on: .cluster)
  package static let promise = Route<Nothing, Nothing>(
    .POST, "/v1/recovery/promise", .peer, on: .cluster)
  package static let inviteLostNode = Route<Nothing, String>(
    .POST, "/v1/recovery/invitation", .anyKey, on: .cluster)

  // MARK: Kubernetes, between nodes

  package static let certificate = Route<Nothing, String>(
    .POST, "/v1/kubernetes/certificates/:kind", .member, on: .cluster)
  package static let skew = Get<String>(.GET, "/v1/kubernetes/skew", .member, on: .cluster)
  package static let alerts = Route<[Alert], Nothing>(
    .POST, "/v1/kubernetes/alerts", .member, on: .cluster)
  package static let withdraw = Route<Nothing, Nothing>(
    .POST, "/v1/kubernetes/withdraw", .peer, on: .cluster)
  /// Takes the caller's pods out of their Services. The answer has lines for the operator.
  package static let withdrawPods = Route<WithdrawalRequest, [String]>(
    .POST, "/v1/kubernetes/pods/withdraw", .member, on: .cluster)
  package static let ca = Get<CAAnswer>(
    .GET, "/v1/kubernetes/authority", .member, on: .cluster)
  package static let adoptCA = Route<Nothing, Nothing>(
    .POST, "/v1/kubernetes/authority", .controlPlane, on: .cluster)

  // MARK: The settings, rollouts and users of Kubernetes

  package static let rollOut = Route<RolloutRequest, ProgressLine>(.POST, "/v1/rollout", .local)
  package static let storeSettingFile = Route<[UInt8], String>(.POST, "/v1/settings/files", .local)
  /// Has all servers delete the files of a refused change, which are named by their digests.
  package static let discardSettingFiles = Route<[String], Nothing>(
    .POST, "/v1/settings/discard", .local)
  package static let discardOwnSettingFiles = Route<[String], Nothing>(
    .POST, "/v1/settings/discard-own", .controlPlane, on: .cluster)
  package static let drain = Route<MaintenanceRequest, ProgressLine>(
    .POST, "/v1/nodes/drain", .local)
  /// The warnings of the drain that the change `suppose` brings to the node `node`.
  package static let drainPlan = Get<[String]>(.GET, "/v1/drain-plan", .local)
  package static let flags = Get<FlagList>(.GET, "/v1/kubernetes/flags", .local)
  package static let apiServers = Get<APIServerList>(.GET, "/v1/kubernetes/servers", .local)
  package static let addUser = Route<UserRequest, NewUser>(.POST, "/v1/users/team", .local)
  /// The user of `muster config`; nil if muster runs no Kubernetes, and so has no users.
  package static let configUser = Route<Nothing, ConfigUser?>(.POST, "/v1/users/config", .local)
  package static let revokeUser = Route<Nothing, String>(.POST, "/v1/users/revoke", .local)
  package static let nodeSettings = Get<NodeSettings>(.GET, "/v1/settings", .member, on: .cluster)
  package static let settingFile = Get<[UInt8]>(
    .GET, "/v1/settings/files/:digest", .member, on: .cluster)
  package static let checkRollout = Route<RolloutPlan, String>(
    .POST, "/v1/rollout/check", .peer, on: .cluster)
  /// Whether the node's operating system asks for a reboot.
  package static let rebootRequired = Get<Bool>(.GET, "/v1/rollout/reboot", .peer, on: .cluster)
  /// Whether the node is in the middle of its turn in the upgrade of muster.
  package static let installing = Get<Bool>(.GET, "/v1/rollout/installing", .peer, on: .cluster)
  package static let takeStep = Route<StepRequest, StepOutcome>(
    .POST, "/v1/rollout/step", .peer, on: .cluster)

  // MARK: Programs that a change of role or a feature needs

  /// Has a worker fetch the programs of a server. The answer has those that are still missing.
  package static let completePrograms = Route<Nothing, [String]>(
    .POST, "/v1/programs/complete", .peer, on: .cluster)
  /// A part of restic or another tool, by the parameters `name` and `offset`.
  package static let tool = Get<[UInt8]>(.GET, "/v1/programs/restic", .member, on: .cluster)

  // MARK: MicroK8s's client, which has no key: the secret of an invitation admits it

  package static let microK8sHealth = Get<String>(.GET, "/health", .anyone, on: .cluster)
  package static let microK8sJoin = Route<[UInt8], String>(
    .POST, "/cluster/api/v2.0/join", .anyone, on: .cluster)
  package static let microK8sOldJoin = Route<[UInt8], String>(
    .POST, "/cluster/api/v1.0/join", .anyone, on: .cluster)
  package static let microK8sSign = Route<[UInt8], String>(
    .POST, "/cluster/api/v1.0/sign-cert", .anyone, on: .cluster)
}
