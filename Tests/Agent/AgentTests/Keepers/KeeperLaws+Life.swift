import Basics
import Fakes
import FeatureKit
import Kubernetes
import Membership
import Platform
import Projections
import Testing
import Transport
import VolumesFeature

@testable import Agent
@testable import NodeKit
@testable import SoftwareFeature

// The keepers of a node's life, which get closures in place of the node.

extension KeeperLaws {
  static let ofLife: [KeeperLaws] = [
    followers, newAddress, scheduledBackups, unreadLedger, watches, missingPrograms, formerWorker,
    workerCA, workerKey, upgrade, secretsKey, olderDefaults, olderPins, automaticBackups,
  ]

  private static let followers = KeeperLaws(description: "a node's life") { node in
    let machine = node.machine
    let log = TestLog()
    log.admit(2)
    let digests = [1, 2].map { Digest(words: [$0, 0, 0, 0]) }
    log.append(.kubernetesCARotated(rotation(to: digests[0], from: digests[1])))
    let settings = SettingsKeeper(changes: log.applied, index: { nil }) {
      try machine.request("settings")
      machine.facts.withLock { $0["settings"] = "done" }
      return true
    }
    return [
      settings,
      OwnFlagsKeeper(
        changes: log.applied, flags: { [] }, report: { _ in try machine.work("flags") }),
      PeerFileKeeper(ownID: NodeID(1), log: log, directory: node.directory),
      CAKeeper(
        ownID: NodeID(1), log: log, resume: { try machine.work("resume") },
        adopt: { try machine.work("adopt") }),
    ]
  }

  private static func rotation(to new: Digest, from old: Digest) -> CARotation {
    CARotation(
      stage: .trusted, certificate: new, previous: old, expires: Timestamp(milliseconds: 9))
  }

  private static let newAddress = KeeperLaws(description: "a new address") { node in
    let machine = node.machine
    let watch = NodeAddressKeeper(
      settings: node.settings,
      addresses: {
        try machine.request("addresses")
        return [MachineAddress(host: .ipv4(0x0a00_0003), interface: "eth0")]
      }, isClusterIPv6: { nil }, moved: { host in machine.facts.withLock { $0["\(host)"] = "" } })
    return [watch]
  }

  private static let scheduledBackups = KeeperLaws(description: "scheduled backups") { node in
    let changed = VersionSignal()
    let records = BackupRecords(node.directory, raising: changed)
    let scheduler = BackupScheduleKeeper(
      schedule: try BackupSchedule(parsing: "every 24h, keep 3, to /backups"), records: records,
      changed: changed, log: { node.log }, takeBackup: { try node.machine.work("backup") })
    return [scheduler, LedgerKeeper(directory: node.directory, backups: records)]
  }

  /// The server has two earlier backups, and room for more.
  private static let automaticBackups = KeeperLaws(description: "automatic backups") { node in
    let directory = node.directory
    for name in ["key", "muster_c_n1_1Z.backup", "muster_c_n1_2Z.backup"] {
      try directory.write([], to: "\(directory.localBackups)/\(name)")
    }
    node.log.append(.datastoreFounded(DatastoreFounded(voters: [NodeID(1)])))
    let changed = VersionSignal()
    let records = BackupRecords(directory, raising: changed)
    let local = LocalBackups(directory)
    let scheduler = BackupScheduleKeeper(
      schedule: BackupSchedule(usualIn: directory.localBackups),
      records: records, changed: changed, log: { node.log },
      takeBackup: {
        _ = try await local.prepare()
        try node.machine.work("backup")
      }, local: local)
    return [scheduler, LedgerKeeper(directory: directory, backups: records)]
  }

  /// The file could not be read at the start, and the ledger has changed since.
  private static let unreadLedger = KeeperLaws(description: "an unread ledger") { node in
    let directory = node.directory
    try directory.write(Array("{".utf8), to: directory.backupLedger)
    let records = BackupRecords(directory, raising: VersionSignal())
    await records.update(of: "c") { $0.newest = 9 }
    try directory.write(try JSON.encode(BackupLedger(cluster: "c")), to: directory.backupLedger)
    return [LedgerKeeper(directory: directory, backups: records)]
  }

  /// These only look. The lost node n2 has become a cluster of its own.
  private static let watches = KeeperLaws(description: "watches") { node in
    let machine = node.machine
    // The supervisor and the check of workloads word their own failures.
    @Sendable func look(at id: ConditionID) -> Alert? {
      do { try machine.request(id.name) } catch { return Alert(id, text: "\(error)", fix: "") }
      return nil
    }
    node.log.admit(2)
    node.log.append(
      .clusterRecovered(
        .init(
          incarnation: 2, voter: NodeID(1), followers: [], lost: [NodeID(2)],
          index: node.log.applied.version)))
    node.reportAPIServer()
    let answer = try JSON.encode(SelfAnswer(standing: .member, cluster: "another"))
    node.answers.replace(by: [API.membershipState.path: answer])
    // The kubelet is restarted for a Node that is missing.
    let ownNode = OwnNodeKeeper(
      cache: FakeWatch(on: machine),
      report: { exists in
        if exists == false { machine.facts.withLock { $0["restart of the kubelet"] = "" } }
      })
    return [
      ComponentAlertKeeper(problems: { [look(at: .components)].compactMap(\.self) }),
      WorkloadAlertKeeper(log: node, check: { _ in look(at: .workloads) }),
      SplitBrainKeeper(log: node.log, client: node, hosts: [:]), ownNode,
    ]
  }

  private static let formerWorker = KeeperLaws(description: "a former worker") { node in
    let directory = node.directory
    let store = ProgramStore(node.directory)
    let set = try #require(ProgramSet("1.34.3 amd64 kubectl=\(Digest(words: [1, 2, 3, 4]))"))
    let programDirectory = store.path(of: set)
    try directory.write(Array(set.description.utf8), to: programDirectory + "/list")
    try directory.usePrograms(programDirectory)
    let completer = ProgramCompletionKeeper(
      store: store, directoryOption: "", knowsServers: { true },
      fetch: { _ in
        try node.machine.work("fetch")
        try directory.write([], to: programDirectory + "/kubectl")
        return programDirectory
      })
    return [completer]
  }

  private static let missingPrograms = KeeperLaws(description: "missing programs") { node in
    let machine = node.machine
    let set = try #require(ProgramSet("1.34.3 amd64 kubelet=\(Digest(words: [1, 2, 3, 4]))"))
    let fetcher = ProgramFetchKeeper(
      signals: [],
      wanted: {
        try machine.request("settings")
        return machine.facts.value["Kubernetes"] == nil ? set : nil
      }, directoryOption: "",
      fetch: { _ in
        try machine.work("fetch")
        return "/programs"
      },
      begin: { programDirectory in machine.facts.withLock { $0["Kubernetes"] = programDirectory } })
    return [fetcher]
  }

  /// An old CA and a new one, the same for all runs.
  private static let certificateAuthorities = Result {
    try (0..<2).map { _ -> (pem: String, digest: Digest) in
      let ca = try KubernetesCA.generate()
      return (ca.certificatePEM, try #require(Digest(ca.fingerprint)))
    }
  }

  private static let workerCA = KeeperLaws(description: "a worker's new CA") { node in
    let old = try certificateAuthorities.get()[0]
    let new = try certificateAuthorities.get()[1]
    try KubernetesFiles(node.directory).store(certificate: old.pem, key: nil)
    let notice = RotationNotice(rotation(to: new.digest, from: old.digest))
    let follower = WorkerCAKeeper(
      notice: { notice }, listChanges: VersionSignal(),
      fetch: {
        try node.machine.request("authority")
        return old.pem + "\n" + new.pem
      }, directory: node.directory, changed: { try node.machine.work("announce") })
    return [follower]
  }

  private static let workerKey = KeeperLaws(description: "a worker's key of backups") { node in
    try node.directory.write([1], to: node.directory.backupKey)
    return [BackupKeyRemovalKeeper(directory: node.directory) { _ in try node.machine.work("key") }]
  }

  private static let upgrade = KeeperLaws(description: "an upgrade", rounds: 6) { node in
    [node.beginRollout(RolloutPlan(.upgrade, of: [.kubelet]))]
  }

  private static let olderDefaults = KeeperLaws(description: "older defaults") { node in
    [node.makeDefaultsKeeper(settings: [:])]
  }

  private static let olderPins = KeeperLaws(description: "older pins") { node in
    [node.makePinKeeper(runc: "1.4.1")]
  }

  /// After any rollout, the leader begins the last one of a new key by itself.
  private static let secretsKey = KeeperLaws(description: "a key for Secrets", rounds: 10) { node in
    let keys = [
      SettingKey.secretsKey: SettingKey.value(ofFile: Digest(words: [1, 2, 3, 4])),
      SettingKey.previousSecretsKey: "none",
    ]
    let plan = RolloutPlan(changing: [Setting("kube-apiserver.v", "2")])
    return [node.beginRollout(plan, settings: keys)]
  }
}
