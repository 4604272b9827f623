import Basics
import Membership
import Projections
import Testing

@testable import Kubernetes
@testable import NodeKit
@testable import muster

@Suite("The doctor's checks")
struct DoctorTests {
  static let now = Timestamp(milliseconds: 1_792_811_520_000)

  static func digest(_ n: UInt8) -> Digest {
    guard let digest = Digest(bytes: [UInt8](repeating: n, count: 32)) else {
      preconditionFailure("32 bytes")
    }
    return digest
  }

  static func address(_ text: String) -> Address {
    guard let address = Address(text) else { preconditionFailure("address \(text)") }
    return address
  }

  static func member(
    _ n: Int, _ role: DatastoreRole = .voter, domain: String = "1"
  ) -> Member {
    let host = "127.0.15.\(n)"
    return Member(
      record: NodeRecord(
        id: NodeID(UInt64(n)), name: "n\(n)", role: .controlPlane,
        endpoints: Endpoints(
          cluster: address("\(host):25000"), datastore: address("\(host):19001"),
          apiserver: address("\(host):16443")), key: digest(UInt8(n)), failureDomain: domain,
        version: Version.program),
      joined: now, joinIndex: UInt64(n), datastoreRole: role, apiserverReady: true,
      endpointIndex: UInt64(n))
  }

  static func state(
    _ nodes: [Member] = [member(1), member(2), member(3)], tokens: [Token] = []
  ) -> Cluster {
    Cluster(
      id: ClusterID(0xc1), incarnation: 1, formed: now, nodes: nodes, tokens: tokens,
      leader: NodeID(1), term: 1, lastIndex: 100, lastTime: now, endpointIndex: 3)
  }

  /// Returns the status of three fit voters, with the row of n1 only.
  private static func healthyStatus() -> StatusAnswer {
    let health = ObservedHealth(
      observer: NodeID(1), observation: Observation(fit: [NodeID(1), NodeID(2), NodeID(3)]))
    var status = StatusAnswer(
      StatusReport(state(), now: now, observedHealth: health, basis: .confirmed))
    status.nodes.removeLast(2)
    return status
  }

  static func token(uses: UInt32, expires: Timestamp?) -> Token {
    Token(
      issued: TokenIssued(
        id: TokenID(7), secrets: [.init(hash: digest(9), roles: [.worker])], uses: uses,
        expires: expires), index: 4, time: now, actor: "root@n1")
  }

  private static func nodeFile(_ role: NodeFile.LocalRole) -> NodeFile {
    NodeFile(
      cluster: "00000000000000c1", node: "0000000000000001", name: "n1", role: role,
      address: "127.0.15.1", clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
  }

  private static func list() -> EndpointsAnswer {
    EndpointsAnswer(
      cluster: "c1", incarnation: 1, index: 3,
      servers: [
        .init(
          node: "0000000000000002", name: "n2", apiserver: "127.0.15.2:16443",
          cluster: "127.0.15.2:25000", key: digest(2).description)
      ])
  }

  /// Returns the facts of a node whose agent runs and that has no problem.
  static func healthyFacts(_ role: NodeFile.LocalRole = .controlPlane) -> DoctorFacts {
    var facts = DoctorFacts(directory: "/data", user: 0, now: now)
    func file(_ path: String, _ kind: DoctorFacts.File.Kind = .file, _ mode: UInt32 = 0o600) {
      facts.files.append(.init(path: path, kind: kind, mode: mode, owner: 0, size: 1))
    }
    file("", .directory, 0o700)
    for path in ["identity/node.key", "identity/node.crt", "kubeconfig", "log/data.mdb"] {
      file(path)
    }
    file("agent.sock", .socket)
    facts.filesystem = .init(
      type: "ext4", isReadOnly: false, free: 1 << 33, total: 1 << 36, freeInodes: 1 << 20,
      totalInodes: 1 << 21)
    facts.agent = .init(pid: 4711, owner: 0, openFileLimit: 65536, unit: "muster.service")
    facts.hasServiceManager = true
    facts.hasUnitFile = true
    facts.components = ComponentFacts(answer: ComponentsAnswer(folder: "/opt/bin"))
    facts.components?.answer.hasDNS = true
    facts.components?.answer.dnsAddress = "10.96.0.10"
    facts.socketAnswers = true
    facts.isClockSynchronized = true
    facts.node = .value(nodeFile(role))
    facts.identity = .value(digest(1))
    facts.listeners = [25000, 19001, 16443].map { .init(host: "127.0.15.1", port: $0, pid: 4711) }
    facts.addresses = [.ipv4(0x0a00_0001)]
    facts.kubernetes = .init(
      ca: .value(.init(from: .epoch, until: Timestamp(seconds: 253_402_300_799))),
      client: .value(.init(from: .epoch, until: Timestamp(seconds: 253_402_300_799))))
    facts.agentStatus = healthyStatus()
    facts.peers = [2, 3].map {
      .init(
        name: "n\($0)", cluster: "127.0.15.\($0):25000", datastore: "127.0.15.\($0):19001",
        version: Version.program, applied: 100, clockOffset: .milliseconds(3),
        clockError: .milliseconds(2))
    }
    if role == .worker {
      facts.worker = .value(WorkerState(list()))
      facts.provider = .value([address("127.0.15.2:16443")])
      facts.proxyArguments = .value(ProxyArguments())
      facts.apiservers = [("127.0.15.2:16443", nil)]
    } else {
      facts.log = .value(
        .init(
          last: 100, lost: 0, used: 1 << 20, fileSize: 1 << 20, mapSize: 16 << 30, fill: 0.01))
      facts.state = state()
      facts.backup = BackupStatus(exists: true, ageSeconds: 600, limitSeconds: 600)
    }
    return facts
  }

  @Test("A MicroK8s worker, which has no agent, causes no warning about versions or contact")
  func keyless() {
    var facts = Self.healthyFacts()
    var worker = Self.member(4)
    worker.record.role = .worker
    worker.record.key = NodeRecord.placeholderKey(worker.id)
    worker.record.versionField = NodeRecord.microK8sVersion
    facts.state = Self.state([Self.member(1), Self.member(2), Self.member(3), worker])
    facts.agentStatus?.nodes.append(
      .init(name: "n4", role: "worker", status: "Unknown", state: "unknown"))
    // A node that is still joining causes no warning either.
    facts.agentStatus?.nodes.append(
      .init(name: "n5", role: "worker", status: "NotReady", state: "joining"))
    for id in ["MU-SYS-05", "MU-HA-08"] {
      let check = DoctorCheck.all.first { $0.id == id }
      #expect(check?.evaluate(facts).level == .pass, "\(id)")
    }
  }

  /// A change to healthy facts, and the level that the check must then report.
  struct DoctorCase: Sendable {
    var id: String
    var level: Diagnosis.Level
    var role = NodeFile.LocalRole.controlPlane
    var change: @Sendable (inout DoctorFacts) -> Void

    init(
      _ id: String, _ level: Diagnosis.Level, _ role: NodeFile.LocalRole = .controlPlane,
      _ change: @escaping @Sendable (inout DoctorFacts) -> Void
    ) {
      self.id = "MU-" + id
      self.level = level
      self.role = role
      self.change = change
    }
  }

  @Test(
    "On a healthy node no check warns or fails",
    arguments: [
      NodeFile.LocalRole.controlPlane, .worker,
    ])
  func healthy(role: NodeFile.LocalRole) {
    let diagnosis = Diagnosis(Self.healthyFacts(role))
    let problems = diagnosis.findings.filter { $0.level == .warn || $0.level == .fail }
    #expect(problems.isEmpty, "\(problems)")
    #expect(diagnosis.isGood)
  }

  @Test("Each check finds its problem and suggests a command", arguments: cases.indices)
  func finds(at index: Int) throws {
    let example = Self.cases[index]
    var facts = Self.healthyFacts(example.role)
    example.change(&facts)
    let found = try #require(
      Diagnosis(facts, only: example.id).findings.first, "no check \(example.id)")
    #expect(found.level == example.level, "\(found)")
    #expect(found.fix?.isEmpty == false, "\(found)")
    #expect(!found.finding.isEmpty)
  }

  @Test("Every check has a test case, and ids are unique and have a known area")
  func complete() {
    let ids = DoctorCheck.all.map(\.id)
    #expect(ids.count >= 25)
    #expect(Set(ids).count == ids.count)
    #expect(Set(ids) == Set(Self.cases.map(\.id)))
    let areas = Set(ids.map { $0.split(separator: "-")[1] })
    #expect(
      areas == [
        "SYS", "DIR", "LOG", "ID", "NET", "CLK", "DISK", "HA", "TOK", "PRX", "K8S", "HOOK", "BAK",
      ])
    #expect(
      Diagnosis.hasCheck("mu-net-03") && Diagnosis.hasCheck("NET-03") && !Diagnosis.hasCheck("NET"))
  }

  @Test("Checks that need missing permissions are skipped, and the doctor says so")
  func withoutRights() {
    var facts = DoctorFacts(directory: "/data", user: 1000, now: Self.now)
    facts.files = [.init(path: "", kind: .directory, mode: 0o700, owner: 0, size: 0)]
    facts.accessProblem = "only uid 0 can read the data dir"
    let diagnosis = Diagnosis(facts)
    #expect(diagnosis.isGood)
    let finding = diagnosis.findings.first { $0.id == "MU-SYS-06" }
    #expect(finding?.level == .warn && finding?.fix == "sudo muster doctor --data-dir /data")
  }
}

extension StatusAnswer.Node {
  /// Creates a row with the fields that the doctor reads.
  init(name: String, role: String, status: String, state: String) {
    self.init(NodeTable(DoctorTests.state(), now: DoctorTests.now).rows[1])
    self.name = name
    self.role = role
    self.status = status
    self.state = state
  }
}
