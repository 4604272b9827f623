// Tests of the commands and next steps that the doctor suggests.

import Basics
import Foundation
import Membership
import Testing

@testable import Kubernetes
@testable import NodeKit
@testable import muster

@Suite("The doctor's advice")
struct DoctorAdviceTests {
  @Test("The suggested command fits the cause")
  func advice() {
    // The agent rewrites a worker's list when it starts, but the operator maintains a pinned one.
    var worker = DoctorTests.healthyFacts(.worker)
    worker.provider = .value([DoctorTests.address("127.0.15.9:16443")])
    #expect(finding("PRX-02", worker)?.fix == "systemctl restart muster")
    worker.provider = .unusable("provider.yaml:3: an address")
    #expect(finding("PRX-01", worker)?.fix == "systemctl restart muster")
    #expect(finding("NET-06", worker)?.finding.contains("listed by the control plane") == true)
    worker.proxyArguments = .value(ProxyArguments(refreshInterval: .zero))
    #expect(finding("PRX-01", worker)?.fix?.hasSuffix("provider.yaml") == true)
    worker = DoctorTests.healthyFacts(.worker)
    worker.proxyArguments = .value(ProxyArguments(refreshInterval: .zero))
    if var list = worker.worker.value?.list {
      list.servers.append(
        .init(
          node: "0000000000000003", name: "n3", apiserver: "127.0.15.3:16443",
          cluster: "127.0.15.3:25000", key: DoctorTests.digest(3).description))
      worker.worker = .value(WorkerState(list))
    }
    #expect(finding("PRX-02", worker)?.finding.contains("lacks 127.0.15.3:16443") == true)
    // A list without any of the cluster's servers, such as a load balancer, lacks none of them.
    worker.provider = .value([DoctorTests.address("127.0.15.9:16443")])
    worker.apiservers = [("127.0.15.9:16443", nil)]
    #expect(finding("PRX-02", worker)?.level == .pass)
    // If all nodes that the worker knows have new keys, it has to join the new cluster.
    for i in worker.peers.indices {
      worker.peers[i].problem = .init(text: "the key is new", isWrongKey: true)
    }
    #expect(finding("NET-04", worker)?.fix?.contains("muster leave --local") == true)
    var node = DoctorTests.healthyFacts()
    for i in 0...1 { node.peers[i].problem = .init(text: "refused") }
    #expect(
      finding("NET-04", node)?.fix
        == "timeout 3 bash -c '</dev/tcp/127.0.15.2/25000'; "
        + "timeout 3 bash -c '</dev/tcp/127.0.15.3/25000'")
    var away = [DoctorTests.member(1), DoctorTests.member(2), DoctorTests.member(3)]
    for i in 1...2 { away[i].maintenance = .init(index: 9, since: DoctorTests.now, until: nil) }
    node.state = DoctorTests.state(away)
    #expect(
      finding("HA-09", node)?.fix
        == "muster maintenance exit n2 --data-dir /data; "
        + "muster maintenance exit n3 --data-dir /data")
    // The only advice for a removed node is to leave.
    var removed = DoctorTests.healthyFacts()
    removed.peers[0].departure = "removed at index 9 by root@n2"
    removed.agentStatus = nil
    removed.listeners = []
    let problems = Diagnosis(removed).findings.filter { $0.level == .warn || $0.level == .fail }
    #expect(problems.map(\.id) == ["MU-ID-04"], "\(problems)")
    // A member of a working cluster is not told to leave, even if a node of another cluster says
    // that it was removed.
    removed.agentStatus = DoctorTests.healthyFacts().agentStatus
    #expect(finding("ID-04", removed)?.level == .pass)
  }

  @Test("Problems come first, the worst at the top, and one line summarizes the other checks")
  func order() throws {
    var node = DoctorTests.healthyFacts()
    let healthy = Diagnosis(node).text(showsAll: false)
    #expect(healthy.hasPrefix("nothing is wrong: ") && healthy.hasSuffix(" (--all shows them)\n"))
    #expect(healthy.split(separator: "\n").count == 1, "\(healthy)")
    node.agent?.isProgramReplaced = true
    node.files[1].mode = 0o644
    let lines = Diagnosis(node).text(showsAll: false).split(separator: "\n")
    try #require(lines.count == 5, "\(lines)")
    #expect(lines[0].hasPrefix("fail  MU-DIR-03") && lines[2].hasPrefix("warn  MU-SYS-04"))
    #expect(lines[1] == "      fix: chmod 600 /data/identity/node.key")
    let all = Diagnosis(node).text(showsAll: true)
    #expect(all.split(separator: "\n").prefix(4).elementsEqual(lines.prefix(4)))
    #expect(all.contains("\npass  MU-SYS-01"))
    // The keys of the JSON output are fixed.
    let json = try JSONSerialization.jsonObject(
      with: Data(try Diagnosis(node).rendered(yaml: false).utf8))
    let findings = (json as? [String: Any])?["findings"] as? [[String: Any]] ?? []
    #expect(Set(findings.flatMap(\.keys)) == ["id", "level", "title", "finding", "fix"])
  }

  @Test("Commands can be pasted: paths are quoted, and a restarted agent keeps its options")
  func pasted() {
    var node = DoctorTests.healthyFacts()
    node.directory = "/srv/my data"
    node.files[0].mode = 0o755
    #expect(finding("DIR-02", node)?.fix == "chmod 700 '/srv/my data'")
    node.agent = .init(
      pid: 4711, owner: 0, isProgramReplaced: true,
      arguments: ["muster", "agent", "--data-dir", node.directory, "--no-proxy"])
    #expect(
      finding("SYS-04", node)?.fix
        == "kill 4711; tail --pid=4711 -f /dev/null; "
        + "muster agent --data-dir '/srv/my data' --no-proxy")
    node.socketAnswers = false
    node.agent?.isSuspended = true
    #expect(finding("DIR-06", node)?.fix == "kill -CONT 4711")
  }

  private func finding(_ id: String, _ facts: DoctorFacts) -> DoctorCheck.Verdict? {
    Diagnosis(facts, only: id).findings.first
  }

  @Test("The command that repairs a log stops the agent first")
  func repair() {
    var node = DoctorTests.healthyFacts()
    node.log = .unusable("index 4: hash")
    node.knowsOtherNodes = true
    #expect(
      finding("LOG-01", node)?.fix
        == "systemctl stop muster.service; muster repair --yes --data-dir /data")
    node.agent?.unit = nil
    #expect(
      finding("LOG-01", node)?.fix
        == "kill 4711; tail --pid=4711 -f /dev/null; muster repair --yes --data-dir /data")
    // No repair is suggested while the cluster would stop without this node.
    node.agentStatus?.canLose = 0
    node.agentStatus?.nodes.append(
      .init(name: "n2", role: "control-plane", status: "NotReady", state: "not ready"))
    #expect(finding("LOG-01", node)?.fix == "muster status --data-dir /data")
    node.agentStatus = nil
    node.agent = nil
    #expect(finding("LOG-01", node)?.fix == "muster repair --yes --data-dir /data")
    // Without other nodes the repair may lose events, so the operator has to decide.
    node.knowsOtherNodes = false
    #expect(finding("LOG-01", node)?.fix == "muster recover --data-dir /data")
    #expect(finding("LOG-01", node)?.isFix == false)
    node.log = .absent
    #expect(finding("LOG-01", node)?.fix == "muster recover --data-dir /data")
  }

  @Test("A disk of the log is judged like that of the data directory, and named")
  func ownDisk() {
    var node = DoctorTests.healthyFacts()
    let bad = DoctorFacts.Filesystem(
      type: "nfs", isReadOnly: true, free: 0, total: 1 << 30, freeInodes: 0, totalInodes: 1000)
    node.ownDisks = [("/data/log", bad)]
    for id in ["LOG-05", "DISK-01", "DISK-02", "DISK-03"] {
      let found = finding(id, node)
      #expect(found?.level == .fail && found?.fix?.contains("/data/log/") == true, "\(id)")
    }
  }

  @Test("An agent behind NAT is looked for where it binds")
  func behindNAT() throws {
    var facts = DoctorTests.healthyFacts()
    var node = try #require(facts.node.value)
    node.address = "203.0.113.1"
    facts.node = .value(node)
    facts.listeners = [25000, 19001, 16443].map { .init(host: "10.0.0.1", port: $0, pid: 4711) }
    #expect(["NET-01", "NET-03"].map { finding($0, facts)?.level } == [.warn, .fail])
    facts.listen = "10.0.0.1"
    #expect(["NET-01", "NET-03"].map { finding($0, facts)?.level } == [.pass, .pass])
  }

  @Test("A worker without a proxy does not need to listen on the API server port")
  func withoutProxy() {
    var worker = DoctorTests.healthyFacts(.worker)
    worker.listeners.removeAll { $0.port == 16443 }
    #expect(finding("NET-03", worker)?.level == .fail)
    worker.hasProxy = false
    #expect(finding("NET-03", worker)?.level == .pass)
    // Another process may then use the port.
    worker.agent = nil
    worker.listeners = [.init(host: "127.0.0.1", port: 16443, pid: 5)]
    #expect(finding("NET-03", worker)?.level == .pass)
  }

  @Test("For a pinned list the finding names the servers that are gone and those that it lacks")
  func pinned() {
    var worker = DoctorTests.healthyFacts(.worker)
    worker.proxyArguments = .value(ProxyArguments(refreshInterval: .zero))
    let others = ["127.0.15.8:16443", "127.0.15.9:16443"]
    worker.provider = .value(others.map { DoctorTests.address($0) })
    worker.apiservers = [(others[0], nil), (others[1], "refused")]
    #expect(
      finding("PRX-02", worker)?.finding
        == "it is pinned (--refresh-interval 0), and 1 of the 2 that it lists is gone: "
        + "127.0.15.9:16443; it lacks 127.0.15.2:16443, which the control plane has at index 3")
    worker.apiservers = others.map { ($0, "refused") }
    #expect(
      finding("PRX-02", worker)?.finding.contains(
        "2 of the 2 that it lists are gone: 127.0.15.8:16443 127.0.15.9:16443; it lacks ") == true)
  }

  @Test("A pinned list that names only a server that has left fails, although that server answers")
  func pinnedFormerServer() throws {
    var worker = DoctorTests.healthyFacts(.worker)
    worker.proxyArguments = .value(ProxyArguments(refreshInterval: .zero))
    #expect(finding("PRX-02", worker)?.level == .pass)
    let state = try #require(worker.worker.value)
    var list = state.list
    list.index += 1
    list.servers = [
      .init(
        node: "0000000000000003", name: "n3", apiserver: "127.0.15.3:16443",
        cluster: "127.0.15.3:25000", key: DoctorTests.digest(3).description)
    ]
    worker.worker = .value(try #require(state.updated(with: list)))
    #expect(finding("PRX-02", worker)?.level == .fail)
  }
}
