import Foundation
import Membership
import Testing

@testable import Certificates
@testable import Components
@testable import NodeFiles
@testable import Platform

@Suite("The rules for Kubernetes components")
struct ComponentRuleTests {
  private func member(_ number: Int, _ suffix: String) -> Member {
    var member = DoctorTests.member(number)
    member.record.versionField = "0.2.0+" + suffix
    if suffix.hasPrefix("kubelet") { (member.record.role, member.datastoreRole) = (.worker, nil) }
    return member
  }

  @Test("A file of flags is read as editors save it")
  func flags() throws {
    let text =
      "\u{feff}# flags\r\n\r\n  --a=1 # one\r\n--b two words\r\n--c = \"x #y\"\r\n--d\r\n--a=\r\n"
    let flags = try ComponentFlags(parsing: Array(text.utf8), file: "f")
    let own: ComponentFlags = ["a": "0", "z": "9"]
    #expect(
      own.overridden(by: flags).arguments
        == ["--z=9", "--a=1", "--b=two words", "--c=x #y", "--d", "--a="])
  }

  @Test(
    "A line that is not one flag is refused without being quoted",
    arguments: ["secret", "--", "--a=\"secret", "--a=1 --b=secret", "--a --secret"])
  func badFlags(line: String) {
    do {
      _ = try ComponentFlags(parsing: Array("--v=1\n\(line)".utf8), file: "f")
      Issue.record("it was accepted")
    } catch {
      #expect(error.message.hasPrefix("f:2:") && !error.message.contains("secret"))
    }
  }

  @Test("Restarts slow down to one in 30 s, and a minute of readiness forgives them")
  func backoff() {
    var policy = RestartPolicy()
    let delays = (0..<100).map { _ in
      policy.failed(at: .zero)
      return policy.nextStart.components.seconds
    }
    #expect(delays.prefix(7) == [0, 1, 2, 4, 8, 16, 30] && delays.max() == 30)
    policy.started(at: .zero)
    for second in [1, 61] { _ = policy.observe(.ready, at: .seconds(second)) }
    policy.failed(at: .seconds(62))
    #expect(policy.nextStart == .seconds(62))
  }

  @Test("A component that hangs is restarted, one that is unready is only reported")
  func hanging() {
    var policy = RestartPolicy()
    policy.started(at: .zero)
    let story: [(Int, RestartPolicy.Answer, RestartPolicy.Verdict)] = [
      (89, .silence, .starting), (90, .silence, .late), (91, .ready, .ready), (94, .ready, .stable),
      (95, .unready, .starting), (1000, .unready, .late), (1059, .silence, .late),
      (1060, .silence, .hung),
    ]
    for (second, answer, expected) in story {
      let verdict = policy.observe(answer, at: .seconds(second))
      #expect(verdict == expected, "at \(second)")
    }
  }

  @Test("kube-proxy restarts once after a long time without an API server, never after a short one")
  func contact() {
    func restarts(_ contact: APIContact, _ story: [(Int, Bool)]) -> [Int] {
      var contact = contact
      return story.filter { contact.observe(isInContact: $1, at: .seconds($0)) }.map(\.0)
    }
    let story = [(0, true), (20, false), (29, true), (60, true), (70, false), (90, false)]
    #expect(restarts(APIContact(), story + [(91, true), (92, true)]) == [91])

    func restartsAfterAgent(endedAt: Int? = nil, crashes: Int? = nil) -> Bool {
      var records = ComponentRecords()
      records.endedAt = endedAt.map { Duration.seconds($0).nanoseconds }
      records.unsteadyStarts = crashes
      return restarts(APIContact(after: records, at: .seconds(100)), [(101, true)]) == [101]
    }
    #expect(restartsAfterAgent(endedAt: 80) && !restartsAfterAgent(endedAt: 95))
    #expect(restartsAfterAgent(crashes: 3) && !restartsAfterAgent(crashes: 1))
  }

  @Test("A node may run the releases that the skew policy allows")
  func skew() {
    func allowed(_ suffixes: [String], on node: UInt64, as role: NodeRole) -> [Int] {
      let cluster = DoctorTests.state(zip(1..., suffixes).map(member))
      return (25...40).compactMap { KubernetesRelease("1.\($0).0") }.filter {
        cluster.skewViolation(of: $0, on: NodeID(node), as: role) == nil
      }.map(\.minor)
    }
    let mixed = ["kubernetes.1.34.1", "kubernetes.1.33.4", "arbiter"]
    #expect(allowed(mixed, on: 1, as: .controlPlane) == [33, 34])
    #expect(allowed(mixed, on: 2, as: .controlPlane) == [33, 34])
    #expect(allowed(mixed, on: 9, as: .worker) == [31, 32, 33])
    #expect(allowed([mixed[0]], on: 1, as: .controlPlane) == [34, 35])
    #expect(allowed([mixed[0], "kubelet.1.31.0"], on: 1, as: .controlPlane) == [34])
  }

  @Test("A former member loses its rights, and its Node unless a machine goes on under that name")
  func access() {
    func gone(_ id: UInt8, _ name: String, _ how: DepartedNode.How) -> DepartedNode {
      DepartedNode(
        node: NodeID(UInt64(id)), name: name, key: DoctorTests.digest(id), how: how, index: 1,
        time: DoctorTests.now, actor: "", reason: "")
    }
    let cluster = Cluster(
      id: ClusterID(1), incarnation: 1, formed: DoctorTests.now,
      nodes: [member(1, "kubernetes.1.34.0"), member(2, "kubelet.1.34.0"), member(3, "arbiter")],
      departed: [
        gone(4, "n4", .left), gone(5, "n2", .replaced(by: NodeID(2))),
        gone(6, "n6", .clusterSuperseded),
      ])
    let access = NodeAccess(
      roles: objects(1...7), bindings: objects([1, 6]),
      nodes: [
        "n1": .init(address: "10.0.0.1"), "n2": .init(address: "10.0.0.2"),
        "foreign": .init(isLabelled: true),
      ])
    let expected: [NodeAccess.Change] = [
      .revoke(NodeID(6)), .remove(NodeID(3), node: "n3"), .remove(NodeID(4), node: "n4"),
      .remove(NodeID(5), node: nil), .remove(NodeID(6), node: nil),
      .label(node: "n1", isControlPlane: true), .grant(NodeID(2), name: "n2"), .admitAPIServers,
    ]
    #expect(access.changes(toward: cluster) == expected)
  }

  private func objects(_ ids: some Sequence<UInt64>) -> [String: Bool] {
    Dictionary(uniqueKeysWithValues: ids.map { ("\(NodeAccess.prefix)\(NodeID($0))", true) })
  }

  @Test("A Node gets its member's address unless its kubelet has reported one")
  func address() {
    var worker = member(1, "kubelet.1.34.0")
    worker.record.endpoints.cluster = DoctorTests.address("10.8.0.1:25000")
    func isGiven(_ address: String?, last: String?) -> Bool {
      NodeAccess(nodes: ["n1": .init(address: address, givenAddress: last)])
        .changes(toward: DoctorTests.state([worker]))
        .contains(.address(node: "n1", .ipv4(0x0a08_0001)))
    }
    #expect(isGiven(nil, last: nil) && isGiven("10.7.0.1", last: "10.7.0.1"))
    #expect(!isGiven("10.8.0.1", last: "10.8.0.1") && !isGiven("10.9.0.1", last: "10.8.0.1"))
  }

  @Test("The taint of a drain is reported, and goes once its Node is uncordoned")
  func taint() {
    let cluster = DoctorTests.state([member(1, "kubelet.1.34.0")])
    var access = NodeAccess(
      roles: objects([1]), bindings: objects([1]),
      nodes: ["n1": .init(address: "10.0.0.1", isCordoned: true, isLeaving: true)])
    #expect(!access.changes(toward: cluster).contains(.untaint(node: "n1")))
    #expect(access.problems(in: cluster)[NodeID(1)]?.hasSuffix("kubectl uncordon n1") == true)
    access.nodes["n1"]?.isCordoned = false
    #expect(access.changes(toward: cluster).contains(.untaint(node: "n1")))
  }

  @Test("A member has a problem if its Node is not Ready, missing, without address or rights")
  func problems() {
    let members = (1...5).map { member($0, "kubelet.1.34.0") } + [member(6, "arbiter")]
    let good = NodeAccess.NodeSummary(address: "10.0.0.1")
    let access = NodeAccess(
      roles: objects(1...5), bindings: objects(1...4),
      nodes: ["n1": good, "n2": .init(unreadiness: "no network"), "n3": .init(), "n5": good])
    let expected = [
      NodeID(2): "no network", NodeID(3): "the Node has no address",
      NodeID(4): "the Node is missing", NodeID(5): "the kubelet has no rights in Kubernetes",
    ]
    #expect(access.problems(in: DoctorTests.state(members)) == expected)
  }

  @Test("Only the established connections that conntrack lists are ended, each by both its ends")
  func socketFilter() {
    let flows = """
      tcp      6 9 ESTABLISHED src=10.244.4.2 dst=10.96.0.1 sport=45024 dport=443 src=10.0.0.1 \
      dst=10.0.0.4 sport=6443 dport=45024 [ASSURED] mark=0 use=1
      tcp      6 9 SYN_SENT src=10.244.4.2 dst=10.96.0.1 sport=45026 dport=443 [UNREPLIED]
      tcp      6 9 ESTABLISHED src=fd00::2 dst=fd00:10:96::1 sport=7 dport=443 src=fd00::1
      conntrack v1.4.7 (conntrack-tools): 3 flow entries have been deleted.
      """
    #expect(
      ServiceFailover.socketFilter(for: flows)
        == "( src 10.244.4.2:45024 and dst 10.96.0.1:443 ) or "
        + "( src [fd00::2]:7 and dst [fd00:10:96::1]:443 )")
    #expect(ServiceFailover.socketFilter(for: "0 flow entries have been deleted.") == nil)
  }

  @Test("The doctor reads a certificate that shares its file with its key")
  func certificateWithKey() throws {
    let directory = DataDirectory("/tmp/muster-files-\(UUID().uuidString)")
    defer { try? directory.removeTree(directory.path) }
    let text = try CertificateKind.node.issue(
      by: try KubernetesFiles(directory).authority(), for: NodeID(1), names: [],
      now: DoctorTests.now)
    let end = try CertificateDates.validity(ofPEM: text).until
    #expect(end == DoctorTests.now.milliseconds / 1000 + 365 * 86_400)
  }

  @Test("Certificates stay until they are old, damaged, or of another address or CA")
  func renewal() async throws {
    let directory = DataDirectory("/tmp/muster-files-\(UUID().uuidString)")
    defer { try? directory.removeTree(directory.path) }
    _ = try KubernetesFiles(directory).authority()
    var node = ComponentNode(
      directory: directory, id: NodeID(7), name: "n1", role: .controlPlane,
      address: .ipv4(0x0a00_0001), listen: .ipv4(0), scope: "")
    var digests: Set<String> = []
    func changes(day: Int64) async throws -> Bool {
      let flags: ComponentFlags = ["service-cluster-ip-range": "10.152.183.9/24"]
      let files = ComponentFiles(
        plan: ComponentPlan(.apiserver, on: node, overrides: flags), server: "",
        now: DoctorTests.now.adding(seconds: day * 86_400), fetch: { _ in "" })
      return digests.insert(try await files.update()).inserted
    }
    // The first clock is years behind, as on a board without a battery.
    for (day, expected) in [(-3000, true), (0, true), (240, false), (280, true), (0, false)] {
      #expect(try await changes(day: Int64(day)) == expected, "on day \(day)")
    }
    node.address = .ipv4(0x0a00_0002)
    try directory.write([1], to: ComponentFile.certificate(.frontProxy).path(in: directory))
    _ = try await changes(day: 0)
    let names = directory.componentCertificates[0].key.names
    #expect(Set(names).isSuperset(of: ["10.0.0.2", "10.152.183.1"]) && !names.contains("10.0.0.1"))
    #expect(directory.componentCertificates.count == 3)
    try KubernetesFiles(directory).remove()
    let authority = try KubernetesFiles(directory).authority().certificatePEM
    _ = try await changes(day: 0)
    let signed = directory.componentCertificates.filter { $0.key.isSigned(by: authority) }
    let kinds = signed.map(\.kind)
    #expect(kinds == [.apiserver, .kubeletClient])
  }
}
