// The doctor's input as plain values. `DoctorFactCollector` gathers them once, the checks evaluate
// them, and tests construct them.

import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections

/// The result of reading something that may be missing or unusable.
enum ReadResult<Value: Sendable>: Sendable {
  case value(Value)
  /// It does not exist.
  case absent
  /// It exists, but cannot be used for this reason.
  case unusable(String)
  /// It could not be read for this reason.
  case unreadable(String)

  /// The value; nil in all other cases.
  var value: Value? {
    if case .value(let value) = self { return value }
    return nil
  }
}

/// Everything that the checks of the doctor depend on.
struct DoctorFacts: Sendable {
  /// A file or directory in the data dir.
  struct File: Sendable {
    enum Kind: Sendable {
      case file, directory, socket, other
    }
    /// The path relative to the data dir; empty for the data dir itself.
    var path: String
    var kind: Kind
    /// The permission bits.
    var mode: UInt32
    var owner: UInt32
    var size: Int
  }
  /// The file system of the data dir. Sizes are in bytes.
  struct Filesystem: Sendable {
    var type: String
    var isReadOnly: Bool
    var free: Int
    var total: Int
    var freeInodes: Int
    /// The number of inodes; 0 if the file system has no limit.
    var totalInodes: Int
  }
  /// The extent and size of a readable log. Sizes are in bytes.
  struct LogFacts: Sendable {
    /// The index of the last event.
    var last: UInt64
    /// The last index that this node acknowledged and lost; 0 if it lost nothing.
    var lost: UInt64
    var used: Int
    var fileSize: Int
    var mapSize: Int
    /// The used part of the available space, from 0 to 1.
    var fill: Double
  }
  /// Why a port of another node does not answer as it should.
  struct ConnectionProblem: Sendable {
    var text: String
    /// Whether a node answers there, but with another key than expected.
    var isWrongKey = false
  }

  /// The result of contacting another control-plane node.
  struct Peer: Sendable {
    var name: String
    /// The address of its cluster API.
    var cluster: String
    /// Why its cluster API did not answer; nil if it did.
    var problem: ConnectionProblem?
    /// The address of its Raft port; nil on workers, which do not use it.
    var datastore: String?
    var datastoreProblem: ConnectionProblem?
    /// Why it cannot connect to this node, as it reports.
    var returnPathProblem: String?
    /// Its own unfinished join or leave, as it reports.
    var pending: String?
    /// How this node left the cluster, as it reports.
    var departure: String?
    var version: String?
    /// The index of the last event that it has applied.
    var applied: UInt64?
    /// How far its clock is ahead of this node's.
    var clockOffset: Duration?
    /// The maximum error of that measurement.
    var clockError = Duration.zero
    var alerts: [Alert] = []
    var fenceHook: FenceHookState?
  }
  /// A TCP port that a process listens on.
  struct ListeningPort: Sendable, Hashable {
    /// In the spelling of `Host`.
    var host: String
    var port: Int
    var pid: Int32?
    var program: String?
  }
  /// The Kubernetes CA and the kubeconfig in the data dir.
  struct KubernetesFacts: Sendable {
    /// The validity of a certificate.
    struct CertificateValidity: Sendable {
      var from: Timestamp
      var until: Timestamp
    }
    var ca: ReadResult<CertificateValidity>
    /// Why the CA cannot be used with its key; nil if it can, or if there is no key.
    var caProblem: String?
    /// The client certificate of the kubeconfig.
    var client: ReadResult<CertificateValidity>
    /// Whether the kubeconfig trusts the CA in the data dir.
    var trustsCA = true
  }
  /// The process of the agent.
  struct AgentProcess: Sendable {
    var pid: Int32
    /// The uid as which it runs.
    var owner: UInt32
    /// The maximum number of open files.
    var openFileLimit: UInt64?
    /// Its systemd unit; nil if systemd did not start it.
    var unit: String?
    /// Whether its executable file was replaced after it started.
    var isProgramReplaced = false
    /// Whether a signal suspended it (SIGSTOP, Ctrl-Z).
    var isSuspended = false
    /// Its command line.
    var arguments: [String] = []
  }

  /// The data dir.
  var directory: String
  /// The uid as which the doctor runs.
  var user: UInt32
  var now: Timestamp
  /// The files in the data dir. The data dir itself comes first.
  var files: [File] = []
  /// Why the data dir cannot be read; nil if it can.
  var accessProblem: String?
  /// Whether the data dir did not respond in time.
  var isHung = false
  /// A description of the log if it belongs to another node; otherwise nil.
  var foreignLogDescription: String?
  /// Whether this node knows other control-plane nodes from its join. They may have the events that
  /// it lacks.
  var knowsOtherNodes = false
  /// The size of archive/ in bytes.
  var archiveBytes = 0
  var filesystem: Filesystem?
  /// The disks that the log and the datastore have of their own, by their directories.
  var ownDisks: [(path: String, system: Filesystem)] = []
  /// The running agent; nil if none runs.
  var agent: AgentProcess?
  /// Whether the admin socket answers; nil if there is none.
  var socketAnswers: Bool?
  /// The options of agent.yaml and the environment; nil if they cannot be read.
  var options: AgentOptions?
  /// The option `listen` of the running agent, or else of `options`.
  var listen: String?
  /// The file that is read in place of agent.yaml.
  var optionsFile: String?
  /// Why agent.yaml cannot be used; nil if it can.
  var optionsProblem: String?
  /// Messages about the unknown keys of agent.yaml, and about a file with a similar name.
  var unknownOptions: [String] = []
  var node: ReadResult<NodeFile> = .absent
  /// The digest of the node's key.
  var identity: ReadResult<Digest> = .absent
  var log: ReadResult<LogFacts> = .absent
  /// What is damaged in the datastore's files; nil if nothing is, or while the agent runs.
  var datastoreDamage: String?
  /// The backups, as the agent describes them.
  var backup: BackupStatus?
  /// The cluster's state after the last event that this node knows to be committed.
  var state: Cluster?
  var worker: ReadResult<WorkerState> = .absent
  /// The status that the running agent reports.
  var agentStatus: StatusAnswer?
  var peers: [Peer] = []
  /// The API servers to which a worker forwards clients, and why they could not be reached. They
  /// are those of provider.yaml or, if that cannot be read, the control plane's latest list.
  var apiservers: [(address: String, problem: String?)] = []
  /// Nil if no agent runs Kubernetes here.
  var components: ComponentFacts?
  /// The addresses of this machine.
  var addresses: [Host] = []
  var listeners: [ListeningPort] = []
  var provider: ReadResult<[Address]> = .absent
  var proxyArguments: ReadResult<ProxyArguments> = .absent
  /// Whether a worker's agent has a proxy, as it reports or, if none runs, as agent.yaml says.
  var hasProxy = true
  var kubernetes: KubernetesFacts?
  /// The content of hooks.d; nil if there is no such directory.
  var hooks: HookDirectory?
  /// Nil unless this node is a server.
  var fenceHook: FenceHookState?
  var hookLedger: ReadResult<HookLedger> = .absent
  /// Why joining nodes cannot receive their files, for each role with a problem.
  var bundleProblems: [String] = []
  /// Whether systemd-timesyncd has synchronized the clock; nil if it is not in use.
  var isClockSynchronized: Bool?
  /// Whether systemd runs.
  var hasServiceManager = false
  /// Whether there is a muster.service for this data dir.
  var hasUnitFile = false
  var installer = PackageInstaller.apt
  /// Whether no node was ever started in the data dir.
  var isFresh = false

  /// One for each family. None without an agent, and on loopback, where pods have no network.
  var firewalls: [FirewallFacts] = []
  var bootFirewall = BootFirewall()

  /// The alerts of all running nodes. They are not in the log.
  var alerts: [Alert] { ((agentStatus?.alerts ?? []) + peers.flatMap(\.alerts)).distinct }

  // MARK: Commands and conditions that checks share

  /// Returns a muster command for this node.
  func muster(_ words: String) -> String {
    let isStandard = directory == DataDirectory.defaultPath
    return "muster \(words)" + (isStandard ? "" : " --data-dir \(path())")
  }

  /// Returns the path of a file in the data dir, or of the data dir itself, quoted for a shell.
  func path(_ inside: String = "") -> String {
    shellQuoted(directory + (inside.isEmpty ? "" : "/\(inside)"))
  }

  var isWorker: Bool { node.value?.role == .worker }
  var isControlPlane: Bool { node.value?.role == .controlPlane }
  func file(_ path: String) -> File? { files.first { $0.path == path } }
  /// This node's entry in the log.
  var member: Member? { node.value?.nodeID.flatMap { state?.node($0) } }

  /// The result of a check that needs the files of the data dir, if they cannot be read.
  var noAccessVerdict: DoctorCheck.Verdict? {
    if file("") == nil { return .skip("there is no data dir") }
    return accessProblem.map { .skip($0) }
  }

  /// Whether this node left its cluster or was removed.
  var hasDeparted: Bool { node.value?.departed != nil || reportedDeparture != nil }

  /// How this node left the cluster, as another node reports. While a leader confirms this node's
  /// state it is a member, and a node that reports otherwise belongs to another cluster.
  var reportedDeparture: String? {
    agentStatus?.confirmed == true ? nil : peers.compactMap(\.departure).first
  }

  /// Whether the cluster would stop without this node.
  var isIndispensable: Bool {
    guard let agentStatus, agentStatus.quorumHeld, agentStatus.canLose == 0 else { return false }
    return agentStatus.nodes.count { $0.role == NodeRole.controlPlane.name } > 1
  }

  /// Judges the cluster's state, or skips the check if there is none.
  func withState(_ judge: (Cluster) -> DoctorCheck.Verdict) -> DoctorCheck.Verdict {
    if let noAccessVerdict { return noAccessVerdict }
    if hasDeparted { return .skip("this node departed from its cluster") }
    return state.map(judge) ?? .skip(isWorker ? "a worker keeps no log" : "the log cannot be read")
  }

  /// The command that starts the agent.
  var startCommand: String {
    if isFresh { return initCommand }
    return hasUnitFile ? "systemctl start muster" : muster("agent")
  }

  /// The command that begins a cluster on a fresh machine.
  var initCommand: String {
    (directory == DataDirectory.defaultPath && user != 0 ? "sudo " : "") + muster("init")
  }

  /// The two ways to go on from a fresh machine.
  static let firstSteps = "muster init begins a cluster, and muster join joins one"

  /// Whether the operator, not the agent, maintains a worker's provider.yaml.
  var isPinned: Bool { proxyArguments.value?.isPinned == true }

  /// Returns the command, after the one that stops the agent if it runs.
  func afterStop(_ command: String) -> String { (stopCommand.map { "\($0); " } ?? "") + command }

  /// The command that stops the agent and waits for its end; nil if no agent runs.
  private var stopCommand: String? {
    agent.map { agent in
      agent.unit.map { "systemctl stop \($0)" }
        ?? "kill \(agent.pid); tail --pid=\(agent.pid) -f /dev/null"
    }
  }

  /// The command that restarts the agent with the same options, or starts it.
  var restartCommand: String {
    guard let agent, let stopCommand else { return startCommand }
    if let unit = agent.unit {
      return "systemctl restart \(unit == "muster.service" ? "muster" : unit)"
    }
    let command = agent.arguments.map(shellQuoted).joined(separator: " ")
    return "\(stopCommand); \(command.isEmpty ? muster("agent") : command)"
  }
}
