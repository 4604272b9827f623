import Basics
package import FeatureKit
package import Kubernetes
package import Lifecycle
package import Logging
package import Membership
package import NIOPosix
package import NodeKit
package import Platform
import Projections
import Synchronization
package import Transport
import VolumesFeature

/// What an agent's node is at this moment. Commands and routes read it; only a `NodeChange` that is
/// passed to `apply` gives the node another role or cluster.
package final class RunningNode: Sendable {
  /// What this node currently is.
  package enum Mode: Sendable {
    case starting
    case controlPlane(ControlPlane)
    case worker(WorkerNode)
    /// Removed from its cluster, as a verified member said.
    case departed(NodeFile.DepartureRecord)
  }

  private struct State {
    var mode = Mode.starting
    var settings: AgentSettings
    var identity: NodeIdentity
    var client: ClusterClient
    var isStopping = false
    var end: Result<Void, Failure>?
    weak var host: (any RoleHost)?
  }
  private let state: Mutex<State>
  private let runner: ChangeRunner
  // The event loops end with the process: a library's task may use one until then.
  private let replicaGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  private let datastoreGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  /// Runs HTTP and the proxy.
  package let httpGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  package let logger: Logger
  package let hooks: HookRunner
  package let changes: ChangeLock
  package let backups: BackupRecords
  /// Grows when the mode, the change in progress, a reported departure or the backups change.
  package let changed = VersionSignal()
  /// Grows when the log should get this node's addresses and version.
  package let announcements = VersionSignal()
  package let tasks = OwnedTasks()
  /// Random for each start. Two addresses with the same number are one agent; with different
  /// numbers, two agents use this node's identity.
  package let startNumber = hex(Random.bytes(8))

  /// Nil while muster runs no Kubernetes here.
  package let supervisor = Shared<Supervisor?>(nil)
  /// Empty until the agent serves.
  package let features: Shared<[any AgentFeature]> = .init([])
  /// The connections to Kubernetes. Each is opened when it is first used.
  package let administratorConnection: APIConnection
  let nodeConnection: APIConnection
  package let controlPlaneProxy = Shared<TCPProxy?>(nil)
  /// The departure that a verified member reported during a leave, which is then complete, or
  /// during a join, which is then in vain.
  package let reportedDeparture = Shared<NodeFile.DepartureRecord?>(nil)
  package let invitations = Shared(InvitationDrafts())
  /// What is known to hold or to fail.
  package let board = ConditionBoard(clock: SystemClock())
  package let failover = FailoverObservations()
  /// The work that the leader has given this node.
  package let jobs: JobTable
  package let succession = Shared(SuccessionState())

  package init(
    _ runner: ChangeRunner, _ settings: AgentSettings, identity: NodeIdentity, logger: Logger
  ) {
    self.runner = runner
    self.logger = logger
    jobs = JobTable(among: tasks)
    hooks = HookRunner(settings, logger: logger)
    changes = ChangeLock(raising: changed)
    backups = BackupRecords(settings.dataDirectory, raising: changed)
    let directory = settings.dataDirectory
    administratorConnection = APIConnection(
      APICredentials(of: .administrator, in: directory), group: httpGroup)
    nodeConnection = APIConnection(
      APICredentials(of: .node(file: directory.nodeCertificate), in: directory), group: httpGroup)
    let client = ClusterClient(identity: identity, group: httpGroup)
    state = Mutex(State(settings: settings, identity: identity, client: client))
    board.observe { [weak self] in self?.observedAlerts ?? [] }
  }

  package var file: NodeFile { runner.file }
  package var settings: AgentSettings { state.withLock { $0.settings } }
  package var directory: DataDirectory { state.withLock { $0.settings.dataDirectory } }
  package var mode: Mode { state.withLock { $0.mode } }
  package var identity: NodeIdentity { state.withLock { $0.identity } }
  package var client: ClusterClient { state.withLock { $0.client } }
  package var isStopping: Bool { state.withLock { $0.isStopping } }

  package var context: NodeContext {
    NodeContext(
      settings: settings, identity: identity, file: file, coreLoop: replicaGroup.next(),
      datastoreLoop: datastoreGroup.next(), group: httpGroup, logger: logger, tasks: tasks)
  }

  /// Carries out a change. Except for `promise` and `address`, the caller holds `changes`.
  /// - Returns: the directory in `archive/` with the old log; nil if there was nothing to keep.
  @discardableResult
  package func apply(_ change: NodeChange, report: @escaping ProgressHandler = { _ in })
    async throws -> String?
  {
    try await runner.run(change, settings, on: state.withLock { $0.host }, report: report)
  }

  /// Has the log record this node's addresses and version, if they differ.
  package func announceEndpoints() {
    let role: NodeRole = file.role == .worker ? .worker : .controlPlane
    if let domain = settings.failureDomain, settings.reportedVersion(for: role).failureDomain == nil
    {
      logger.warning(
        """
        --failure-domain \(quoted(domain)) is too long to replace the recorded one; it counts only \
        if this node joined with it
        """)
    }
    announcements.raise()
  }

  package func setKubernetesRelease(_ release: KubernetesRelease?) {
    state.withLock { $0.settings.kubernetesRelease = release }
  }

  // MARK: For the host of its roles

  /// Sets who takes the `RoleStep`s of changes. It is not retained.
  package func attach(_ host: any RoleHost) { state.withLock { $0.host = host } }

  /// Takes the name and the role from node.json, and new keys and programs from their files.
  package func reload() async throws {
    let file = file
    state.withLock {
      $0.settings.name = file.name
      $0.settings.isArbiter = file.role == .controlPlane && file.isArbiter == true
      let before = $0.settings.kubernetes
      let programDirectory = $0.settings.dataDirectory.managedPrograms
      $0.settings.use(programs: programDirectory)
      if $0.settings.kubernetes != before {
        $0.settings.kubernetesRelease = programDirectory?.split(separator: "/").last.flatMap {
          KubernetesRelease($0)
        }
      }
    }
    let stored = try NodeIdentity.load(from: directory.identity)
    guard stored.keyDigest != identity.keyDigest else { return }
    let client = ClusterClient(identity: stored, group: httpGroup)
    await state.withLock { state in
      state.identity = stored
      return exchange(&state.client, with: client)
    }.shutdown()
  }

  /// Returns the previous mode.
  @discardableResult
  package func enter(_ mode: Mode) -> Mode {
    defer { changed.raise() }
    return state.withLock { exchange(&$0.mode, with: mode) }
  }

  // MARK: The end of the process

  /// The outcome of the first `end`; nil before.
  package var outcome: Result<Void, Failure>? { state.withLock { $0.end } }

  /// Has the agent stop. Only the first outcome counts.
  package func end(_ outcome: Result<Void, Failure>) {
    state.withLock { $0.end = $0.end ?? outcome }
    changed.raise()
  }

  package func beginStopping() { state.withLock { $0.isStopping = true } }
}
