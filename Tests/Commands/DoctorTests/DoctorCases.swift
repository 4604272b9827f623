// For each check of the doctor, changes to healthy facts that make it warn or fail.

import Basics
import Membership
import Projections
import Testing

@testable import Kubernetes
@testable import NodeKit
@testable import muster

extension DoctorTests {
  typealias Cert = DoctorFacts.KubernetesFacts.CertificateValidity
  private static let day = Duration.seconds(86_400)

  static let cases: [DoctorCase] = files + cluster + worker + components

  private static let components: [DoctorCase] = [
    DoctorCase("K8S-04", .fail) { $0.components?.answer.problem = "/opt/bin has no kubelet" },
    DoctorCase("K8S-04", .warn) {
      $0.components?.answer.components = [.init(name: "kubelet", state: .starting)]
    },
    DoctorCase("K8S-05", .fail) { $0.components?.hasRuntime = false },
    DoctorCase("K8S-06", .warn) { $0.agentStatus?.nodes[0].reason = "NetworkReady=false" },
    DoctorCase("K8S-07", .warn) { $0.components?.answer.hasDNS = false },
    DoctorCase("K8S-07", .warn) { $0.components?.answer.dnsAddress = nil },
    DoctorCase("K8S-08", .fail) { $0.agentStatus?.nodes[0].reason = "the Node is missing" },
    DoctorCase("K8S-10", .warn) { $0.components?.answer.isHardened = false },
    DoctorCase("K8S-11", .warn) { $0.agentStatus?.differences = ["kubelet.max-pods on n2"] },
    DoctorCase("K8S-12", .warn) { $0.components?.answer.notes = ["containerd is old"] },
    DoctorCase("K8S-13", .warn) {
      $0.agentStatus?.alerts = [
        Alert(ConditionID(kind: Alert.networkPolicy), text: "none", fix: "disable")
      ]
    },
    DoctorCase("K8S-13", .fail) {
      let alert = Alert(.policyRules, of: $0.node.value?.name ?? "", text: "no table", fix: "")
      $0.agentStatus?.alerts = [alert]
    },
    DoctorCase("K8S-17", .fail) {
      let alert = Alert("trash", of: $0.node.value?.name ?? "", text: "rm fails", fix: "")
      $0.components?.answer.conditions = [alert]
    },
    DoctorCase("K8S-14", .warn) {
      $0.agentStatus?.alerts = [
        Alert(ConditionID(kind: Alert.failover), text: "none", fix: "disable")
      ]
    },
    DoctorCase("K8S-15", .fail) {
      let probe = FailedProbe(.start, from: $0.node.value?.name ?? "")
      $0.components?.answer.probes = .init(isPending: false, failures: [probe.alert("no runc")])
    },
    DoctorCase("K8S-16", .warn) { $0.components?.answer.version = "1.31.0" },
    DoctorCase("K8S-09", .warn) {
      $0.components?.answer.components = [.init(name: "kube-proxy", state: .ready)]
      $0.components?.hasConntrack = false
    },
  ]

  private static let files: [DoctorCase] = [
    DoctorCase("SYS-01", .fail) { $0.agent = nil },
    DoctorCase("SYS-02", .warn) { $0.agent?.openFileLimit = 1024 },
    DoctorCase("SYS-03", .warn) { $0.agent?.unit = nil },
    DoctorCase("SYS-03", .warn) { $0.agent = nil },
    DoctorCase("SYS-04", .warn) { $0.agent?.isProgramReplaced = true },
    DoctorCase("SYS-05", .warn) {
      var old = member(3)
      old.record.versionField = "0.0.9"
      $0.state = state([member(1), member(2), old])
    },
    DoctorCase("SYS-06", .warn) { $0.accessProblem = "only uid 0 can read the data dir" },
    DoctorCase("SYS-06", .fail) { $0.agent?.owner = 33 },
    DoctorCase("BAK-01", .warn) { $0.backup?.ageSeconds += 1 },
    DoctorCase("BAK-01", .warn) { $0.backup?.failure = "there is no directory /mnt/backups" },
    DoctorCase("DIR-01", .fail) { $0.files = [] },
    DoctorCase("DIR-01", .fail) { $0.files[0].kind = .file },
    DoctorCase("DIR-01", .fail) {
      $0.accessProblem = "the disk hangs"
      $0.isHung = true
    },
    DoctorCase("DIR-02", .fail) { $0.files[0].mode = 0o755 },
    DoctorCase("DIR-03", .fail) { $0.files[1].mode = 0o644 },
    DoctorCase("DIR-04", .fail) { $0.files[2].owner = 33 },
    DoctorCase("DIR-05", .fail) { $0.directory = "/" + String(repeating: "d", count: 100) },
    DoctorCase("DIR-06", .warn) {
      $0.agent = nil
      $0.socketAnswers = false
    },
    DoctorCase("DIR-06", .fail) { $0.socketAnswers = false },
    DoctorCase("DIR-06", .fail) { facts in facts.files.removeAll { $0.path == "agent.sock" } },
    DoctorCase("DIR-07", .warn) {
      $0.files.append(.init(path: "join.json", kind: .file, mode: 0o600, owner: 0, size: 1))
    },
    DoctorCase("DIR-08", .warn) {
      $0.files.append(
        .init(path: "log.damaged-1", kind: .directory, mode: 0o700, owner: 0, size: 1))
    },
    DoctorCase("DIR-08", .warn) { $0.archiveBytes = 2 << 30 },
    DoctorCase("DIR-09", .fail) { $0.optionsProblem = "cannot read agent.yaml: it is no YAML" },
    DoctorCase("LOG-01", .fail) { $0.log = .unusable("index 4: hash") },
    DoctorCase("LOG-01", .fail) { $0.log = .absent },
    DoctorCase("LOG-02", .fail) { $0.foreignLogDescription = "the log is that of node 2" },
    DoctorCase("LOG-03", .warn) { facts in
      guard var log = facts.log.value else { return }
      log.lost = 200
      facts.log = .value(log)
    },
    DoctorCase("LOG-03", .warn) { $0.peers[0].applied = 400 },
    DoctorCase("LOG-04", .warn) { facts in
      guard var log = facts.log.value else { return }
      log.fill = 0.8
      facts.log = .value(log)
    },
    DoctorCase("LOG-05", .warn) { $0.filesystem?.type = "tmpfs" },
    DoctorCase("LOG-05", .fail) { $0.filesystem?.type = "nfs4" },
    DoctorCase("LOG-06", .fail) { $0.datastoreDamage = "log-1 is damaged" },
    DoctorCase("LOG-06", .fail) {
      $0.agentStatus?.datastore = .init(problems: [.init(.failed, on: "n1", "it ended")])
    },
    DoctorCase("LOG-06", .warn) {
      $0.agentStatus?.datastore = .init(problems: [.init(.lostObjects, on: "n1", "it fetches")])
    },
    DoctorCase("LOG-06", .warn) {
      $0.agentStatus?.alerts = [
        Alert(ConditionID(kind: Alert.datastore), text: "from 0.2.0", fix: "wait")
      ]
    },
    DoctorCase("DISK-04", .warn) {
      $0.agentStatus?.datastore = .init(problems: [.init(.slowDisk, on: "n2", "it is slow")])
    },
    DoctorCase("ID-01", .fail) { $0.node = .unusable("damaged") },
    DoctorCase("ID-01", .warn) { $0.node = .absent },
    DoctorCase("ID-02", .fail) { $0.identity = .unusable("it is of another key") },
    DoctorCase("ID-02", .fail) { $0.identity = .absent },
    DoctorCase("ID-03", .fail) { $0.identity = .value(digest(2)) },
    DoctorCase("ID-03", .warn) { $0.state = state([member(2), member(3)]) },
    DoctorCase("ID-04", .fail) { facts in
      guard var node = facts.node.value else { return }
      node.departed = .init(index: 9, actor: "root@n2", how: "removed")
      facts.node = .value(node)
    },
    DoctorCase("ID-04", .fail) {
      $0.peers[0].departure = "removed at index 9 by root@n2"
      $0.agentStatus?.confirmed = false
    },
    DoctorCase("ID-05", .fail) {
      $0.agentStatus?.alerts = [
        Alert(ConditionID(kind: Alert.duplicateAgents), text: "n2 runs twice", fix: "end one")
      ]
    },
    DoctorCase("ID-06", .warn) {
      $0.agentStatus?.alerts = [
        Alert(ConditionID(kind: Alert.successor), text: "n9 went on", fix: "leave")
      ]
    },
    DoctorCase("HOOK-01", .fail) {
      $0.hooks = HookDirectory(programs: [.init(name: "a", path: "/a", refusal: "open to others")])
    },
    DoctorCase("HOOK-01", .warn) { $0.hooks = HookDirectory(disabled: ["10-a"]) },
    DoctorCase("HOOK-02", .fail) {
      var ledger = HookLedger(cluster: "c1", handled: 4)
      ledger.failures = [
        HookFailure(
          key: "joined@c1/5", hook: .joined, index: 5, program: "10-a", reason: "exit code 1",
          attempts: 2, next: 0)
      ]
      $0.hookLedger = .value(ledger)
    },
    DoctorCase("HOOK-02", .fail) { $0.hookLedger = .unusable("hooks.json is damaged") },
    DoctorCase("HOOK-03", .fail) { $0.bundleProblems = ["a.key is a symbolic link"] },
    DoctorCase("HOOK-04", .warn) {
      $0.fenceHook = FenceHookState(on: "n1", .unusable, problem: "it is open", fix: "chmod go-w a")
    },
    DoctorCase("HOOK-04", .warn) {
      $0.fenceHook = FenceHookState(on: "n1", .ready)
      $0.peers[0].fenceHook = FenceHookState(on: "n2", .missing)
    },
    DoctorCase("DISK-01", .fail) { $0.filesystem?.free = 1 << 20 },
    DoctorCase("DISK-01", .warn) { $0.filesystem?.free = 1 << 29 },
    DoctorCase("DISK-02", .fail) { $0.filesystem?.freeInodes = 9 },
    DoctorCase("DISK-02", .warn) { $0.filesystem?.freeInodes = 900 },
    DoctorCase("DISK-03", .fail) { $0.filesystem?.isReadOnly = true },
  ]

  private static let cluster: [DoctorCase] = [
    DoctorCase("NET-01", .warn) { facts in
      guard var node = facts.node.value else { return }
      node.address = "10.9.9.9"
      facts.node = .value(node)
    },
    DoctorCase("NET-02", .warn) { facts in
      guard var node = facts.node.value else { return }
      node.clusterPort = 25111
      facts.node = .value(node)
    },
    DoctorCase("NET-03", .fail) { $0.agent = nil },
    DoctorCase("NET-03", .fail) { $0.listeners.removeFirst() },
    DoctorCase("NET-04", .warn) { $0.peers[0].problem = .init(text: "refused") },
    DoctorCase("NET-04", .fail) { for i in 0...1 { $0.peers[i].problem = .init(text: "refused") } },
    DoctorCase("NET-05", .warn) { $0.peers[1].datastoreProblem = .init(text: "another key") },
    DoctorCase("NET-07", .fail) { $0.peers[0].returnPathProblem = "n1 is not reachable from n2" },
    DoctorCase("NET-08", .warn) { $0.firewalls = [FirewallTests.openPorts] },
    DoctorCase("NET-09", .fail) { $0.bootFirewall.files = .value([SavedFirewallTests.mixed]) },
    DoctorCase("NET-09", .warn) {
      let file = SavedFirewall(path: "/a", format: .nftables, text: "table ip kube-proxy {\n}")
      $0.bootFirewall.files = .value([file])
    },
    DoctorCase("NET-10", .fail) { $0.bootFirewall.failedUnits = .value(["nftables.service"]) },
    DoctorCase("CLK-01", .fail) { $0.now = Timestamp(milliseconds: 0) },
    DoctorCase("CLK-01", .warn) { $0.now = now - .seconds(11) },
    DoctorCase("CLK-02", .warn) { $0.peers[0].clockOffset = .milliseconds(-1010) },
    DoctorCase("CLK-02", .fail) { $0.peers[0].clockOffset = .seconds(9) },
    DoctorCase("CLK-03", .warn) { $0.isClockSynchronized = false },
    DoctorCase("HA-01", .warn) {
      $0.agentStatus?.highAvailability = false
      $0.agentStatus?.canLose = 0
    },
    DoctorCase("HA-01", .fail) {
      $0.agentStatus?.highAvailability = false
      $0.agentStatus?.canLose = 0
      $0.agentStatus?.quorumHeld = false
    },
    DoctorCase("HA-02", .warn) { $0.state = state([member(1), member(2)]) },
    DoctorCase("HA-03", .warn) {
      $0.state = state([member(1, domain: "a"), member(2, domain: "a"), member(3, domain: "b")])
    },
    DoctorCase("HA-04", .warn) {
      var suspected = member(3)
      suspected.suspectedSince = now
      $0.state = state([member(1), member(2), suspected])
    },
    DoctorCase("HA-05", .warn) {
      $0.state = Cluster(
        id: ClusterID(0xc1), incarnation: 1, formed: now, nodes: [member(1)],
        joint: JointConfiguration(
          outgoing: [NodeID(2)],
          attribution: .init(
            command: CommandID(high: 0, low: 1), fingerprint: 0, actor: "", reason: ""), index: 8))
    },
    DoctorCase("HA-06", .warn) {
      var left = member(3)
      left.state = .left(index: 9, time: now)
      $0.state = state([member(1), member(2), left])
    },
    DoctorCase("HA-07", .fail) { $0.agentStatus?.leader = nil },
    DoctorCase("HA-07", .warn) { $0.agentStatus?.confirmed = false },
    DoctorCase("HA-08", .warn) {
      $0.agentStatus?.nodes.append(
        .init(name: "n2", role: "", status: "NotReady", state: "not ready"))
    },
    DoctorCase("HA-09", .warn) {
      var away = member(3)
      away.maintenance = .init(index: 9, since: now - day - .seconds(1), until: nil)
      $0.state = state([member(1), member(2), away])
    },
    DoctorCase("TOK-01", .warn) { $0.state = state(tokens: [token(uses: 1, expires: nil)]) },
    DoctorCase("TOK-01", .warn) {
      $0.state = state(tokens: [token(uses: 1, expires: now + day + .seconds(1))])
    },
    DoctorCase("TOK-02", .warn) {
      $0.state = state(tokens: [token(uses: 0, expires: now + .seconds(60))])
    },
    DoctorCase("K8S-01", .fail) {
      $0.kubernetes?.caProblem = "ca.key is of another certificate"
    },
    DoctorCase("K8S-01", .warn) {

      $0.kubernetes?.ca = .value(Cert(from: .epoch, until: now + day * 9))
    },
    DoctorCase("K8S-02", .fail) {
      $0.kubernetes?.client = .value(Cert(from: .epoch, until: now))
    },
    DoctorCase("K8S-02", .fail) {
      $0.kubernetes?.client = .value(
        Cert(from: now + .seconds(9), until: Timestamp(seconds: .max / 2000)))
    },
    DoctorCase("K8S-02", .fail) { $0.kubernetes?.trustsCA = false },
    DoctorCase("K8S-03", .warn) {
      var unready = member(2)
      unready.apiserverReady = false
      $0.state = state([member(1), unready, member(3)])
    },
  ]

  private static let worker: [DoctorCase] = [
    DoctorCase("NET-06", .fail, .worker) { $0.apiservers = [("127.0.15.2:16443", "refused")] },
    DoctorCase("PRX-01", .fail, .worker) { $0.provider = .unusable("provider.yaml:3: an address") },
    DoctorCase("PRX-01", .fail, .worker) { $0.provider = .absent },
    DoctorCase("PRX-02", .warn, .worker) { $0.provider = .value([address("127.0.15.9:16443")]) },
    DoctorCase("PRX-02", .warn, .worker) {
      $0.proxyArguments = .value(ProxyArguments(refreshInterval: .zero))
      $0.apiservers = [("127.0.15.2:16443", nil), ("127.0.15.9:16443", "refused")]
    },
    DoctorCase("PRX-02", .fail, .worker) {
      $0.proxyArguments = .value(ProxyArguments(refreshInterval: .zero))
      $0.apiservers = [("127.0.15.8:16443", "refused"), ("127.0.15.9:16443", "refused")]
    },
    DoctorCase("PRX-03", .fail, .worker) {
      $0.proxyArguments = .unusable("args/apiserver-proxy:2: abc")
    },
    DoctorCase("PRX-04", .fail, .worker) { $0.worker = .absent },
    DoctorCase("K8S-02", .warn, .worker) { $0.kubernetes?.trustsCA = false },
  ]
}
