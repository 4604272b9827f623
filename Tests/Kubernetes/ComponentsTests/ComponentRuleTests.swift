import Basics
import Foundation
import Membership
import Testing

@testable import Kubernetes
@testable import NodeKit
@testable import Platform
@testable import Transport

@Suite("The rules for Kubernetes components")
struct ComponentRuleTests {
  private let now = Timestamp(milliseconds: 1_792_811_520_000)

  @Test("A file of flags is read as editors save it")
  func flags() throws {
    let text =
      "\u{feff}# flags\r\n\r\n  --a=1 # one\r\n--b two words\t# more\r\n"
      + "--c = \"x #y\"\r\n--d\r\n--a=\r\n"
    let flags = try ComponentFlags(parsing: Array(text.utf8), file: "f")
    let own: ComponentFlags = ["a": "0", "z": "9"]
    #expect(
      own.overridden(by: flags).arguments
        == ["--z=9", "--a=1", "--b=two words", "--c=x #y", "--d", "--a="])
  }

  @Test(
    "A line that is not one flag is refused without being quoted",
    arguments: [
      "secret", "--", "--a=\"secret", "--a=1 --b=secret", "--a --secret", "--a=1\t--b=secret",
      "--a=“secret”", "--a='secret\u{a0}'", "\u{2013}a=secret",
    ])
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
      return (policy.nextStart - .zero).wholeSeconds
    }
    #expect(delays.prefix(7) == [0, 1, 2, 4, 8, 16, 30] && delays.max() == 30)
    policy.started(at: .zero)
    for second in [1, 61] { _ = policy.observe(.ready, at: .zero + .seconds(second)) }
    policy.failed(at: .zero + .seconds(62))
    #expect(policy.nextStart == Instant.zero + .seconds(62))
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
      let verdict = policy.observe(answer, at: .zero + .seconds(second))
      #expect(verdict == expected, "at \(second)")
    }
  }

  @Test("kube-proxy restarts once after a long time without an API server, never after a short one")
  func contact() {
    func restarts(_ contact: APIContact, _ story: [(Int, Bool)]) -> [Int] {
      var contact = contact
      return story.filter { contact.observe(isInContact: $1, at: .zero + .seconds($0)) }.map(\.0)
    }
    let story = [(0, true), (20, false), (29, true), (60, true), (70, false), (90, false)]
    #expect(restarts(APIContact(), story + [(91, true), (92, true)]) == [91])

    func restartsAfterAgent(endedAt: Int? = nil, crashes: Int? = nil) -> Bool {
      var records = ComponentRecords()
      records.endedAt = endedAt.map { Duration.seconds($0).nanoseconds }
      records.unsteadyStarts = crashes
      return restarts(APIContact(after: records, at: .zero + .seconds(100)), [(101, true)]) == [101]
    }
    #expect(restartsAfterAgent(endedAt: 80) && !restartsAfterAgent(endedAt: 95))
    #expect(restartsAfterAgent(crashes: 3) && !restartsAfterAgent(crashes: 1))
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
      by: try KubernetesFiles(directory).ca(), for: NodeID(1), names: [],
      now: now)
    let end = try CertificateDates.validity(ofPEM: text).until
    #expect(end == now + .seconds(365 * 86_400))
  }

  @Test("The kubelet limits processes, and ends no pod for good, once the cluster has the defaults")
  func kubeletSafeguards() async throws {
    let directory = DataDirectory("/tmp/muster-files-\(UUID().uuidString)")
    defer { try? directory.removeTree(directory.path) }
    _ = try KubernetesFiles(directory).ca()
    let node = ComponentNode(
      directory: directory, id: NodeID(7), name: "n1", role: .controlPlane,
      address: .ipv4(0x0a00_0001), listen: .ipv4(0), scope: "")
    for (settings, isNew) in [(["hardening": "on"], false), (SettingTable.defaults, true)] {
      let plan = ComponentPlan(.kubelet, on: node, settings: settings, overrides: [:])
      _ = try await ComponentFiles(plan: plan, server: "", now: now, fetch: { _ in "" }).update()
      let bytes = try directory.read(ComponentFile.kubeletConfiguration.path(in: directory))
      let text = String(decoding: bytes ?? [], as: UTF8.self)
      #expect(text.contains("\npodPidsLimit: ") == isNew)
      #expect(text.contains("\nnodeStatusMaxImages: -1\n") == isNew)
      #expect(text.contains("\nshutdownGracePeriod: ") == !isNew)
    }
  }

  @Test("Certificates stay until they are old, damaged, or of another address or CA")
  func renewal() async throws {
    let directory = DataDirectory("/tmp/muster-files-\(UUID().uuidString)")
    defer { try? directory.removeTree(directory.path) }
    _ = try KubernetesFiles(directory).ca()
    var node = ComponentNode(
      directory: directory, id: NodeID(7), name: "n1", role: .controlPlane,
      address: .ipv4(0x0a00_0001), listen: .ipv4(0), scope: "")
    var digests: Set<String> = []
    func changes(day: Int64) async throws -> Bool {
      let flags: ComponentFlags = ["service-cluster-ip-range": "10.152.183.9/24"]
      let files = ComponentFiles(
        plan: ComponentPlan(.apiserver, on: node, overrides: flags), server: "",
        now: now + .seconds(day * 86_400), fetch: { _ in "" })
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
    let ca = try KubernetesFiles(directory).ca().certificatePEM
    _ = try await changes(day: 0)
    let signed = directory.componentCertificates.filter { $0.key.isSigned(by: ca) }
    let kinds = signed.map(\.kind)
    #expect(kinds == [.apiserver, .kubeletClient])
  }
}
