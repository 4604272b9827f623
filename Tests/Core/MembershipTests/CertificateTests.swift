import Basics
import Membership
import Testing

@Suite("Kubernetes certificates of nodes without a key")
struct CertificateTests {
  private func worker(_ n: Int) -> NodeRecord {
    var node = record(n, .worker)
    node.key = NodeRecord.placeholderKey(node.id)
    node.versionField = NodeRecord.microK8sVersion
    return node
  }

  /// Returns a cluster with such a worker, n5, which joined with token 5.
  private func makeHarness() throws -> ClusterHarness {
    var harness = ClusterHarness.formed()
    try harness.invite(5)
    try harness.submit(.join(.init(node: worker(5), secret: secret(1005))))
    return harness
  }

  private func issued(
    _ harness: ClusterHarness, _ use: CertificateUse, node: UInt64 = 5, subject: String? = nil
  ) -> CertificateIssued {
    CertificateIssued(
      node: NodeID(node), subject: subject ?? use.subject(of: "n\(node)"), certificate: key(9),
      serial: [1, 2], expires: harness.now + .seconds(86_400))
  }

  private func refusal(
    _ harness: inout ClusterHarness, _ issued: CertificateIssued
  ) -> Refusal? {
    do {
      try harness.submit(.issueCertificate(issued))
      return nil
    } catch { return error }
  }

  @Test("Each of the two certificates is issued once and recorded with its index and expiry")
  func once() throws {
    var harness = try makeHarness()
    for use in CertificateUse.allCases {
      #expect(harness.cluster.node(NodeID(5))?.certificate(use) == nil)
      #expect(refusal(&harness, issued(harness, use)) == nil)
      let known = try #require(harness.cluster.node(NodeID(5))?.certificate(use))
      #expect(known.index == harness.cluster.lastIndex)
      #expect(known.expires == harness.now + .seconds(86_400))
      let again = refusal(&harness, issued(harness, use))
      #expect(again?.code == "certificate-refused" && again?.exitCode == .refused)
      #expect(again?.message.contains("index \(known.index)") == true)
    }
    #expect(harness.cluster.node(NodeID(5))?.certificates.count == 2)
  }

  @Test("Only the node's own two subjects are accepted")
  func subjects() throws {
    var harness = try makeHarness()
    #expect(CertificateUse.kubelet.subject(of: "n5") == "/CN=system:node:n5/O=system:nodes")
    #expect(CertificateUse.proxy.subject(of: "n5") == "/CN=system:kube-proxy")
    for subject in [
      "", "/CN=evil/O=system:masters", "/CN=system:node:n1/O=system:nodes", "/CN=system:node:n5",
      "/CN=system:kube-proxy/O=system:masters", "/O=system:nodes/CN=system:node:n5",
      "/CN=system:node:N5/O=system:nodes", "/CN=system:kube-proxy ",
    ] {
      let answer = refusal(&harness, issued(harness, .kubelet, subject: subject))
      #expect(answer?.code == "certificate-refused", "\(subject)")
    }
  }

  @Test("Nodes that have a key, are unknown or departed get no certificate")
  func holders() throws {
    var harness = try makeHarness()
    try harness.join(6, .worker)
    #expect(
      refusal(&harness, issued(harness, .kubelet, node: 6))?.code == "certificate-refused")
    #expect(refusal(&harness, issued(harness, .kubelet, node: 1))?.code == "certificate-refused")
    #expect(refusal(&harness, issued(harness, .kubelet, node: 77))?.code == "node-unknown")
    harness.alive = []
    try harness.submit(.removeNode(.init(target: "n5", force: false)))
    #expect(refusal(&harness, issued(harness, .kubelet))?.code == "node-unknown")
  }

  @Test("Certificates are issued within an hour after the join, unless the token is revoked")
  func time() throws {
    var late = try makeHarness()
    late.now = late.now + .seconds(3600)
    #expect(refusal(&late, issued(late, .proxy)) == nil)
    late.now = late.now + .seconds(1)
    #expect(refusal(&late, issued(late, .kubelet))?.code == "certificate-refused")
    var revoked = try makeHarness()
    try revoked.submit(.revokeToken(TokenID(5)))
    #expect(refusal(&revoked, issued(revoked, .proxy))?.code == "token-revoked")
    var ahead = try makeHarness()
    ahead.clock = ahead.now - .seconds(7200)
    #expect(refusal(&ahead, issued(ahead, .proxy)) == nil)
  }

  @Test("An event without a known node, a subject or a valid serial number is reported")
  func contradictions() throws {
    let harness = try makeHarness()
    var events = [issued(harness, .proxy, node: 77)]
    events.append(issued(harness, .proxy))
    events[1].serial = []
    events.append(issued(harness, .proxy))
    events[2].serial = Array(repeating: 1, count: 21)
    events.append(issued(harness, .proxy, subject: ""))
    for event in events {
      var cluster = harness.cluster
      let found = cluster.evolve(
        RecordedEvent(
          index: cluster.lastIndex + 1, term: cluster.term,
          envelope: Envelope(
            time: harness.now, command: CommandID(high: 0, low: 5), fingerprint: 1, actor: "a",
            event: .certificateIssued(event))))
      #expect(found != nil && cluster == harness.cluster, "\(event)")
    }
  }

  @Test("A member keeps its last four certificates")
  func bounded() throws {
    var harness = try makeHarness()
    for n in 0..<20 {
      harness.append(.certificateIssued(issued(harness, .proxy, subject: "/CN=\(n)")))
    }
    #expect(harness.cluster.node(NodeID(5))?.certificates.map(\.subject).last == "/CN=19")
    #expect(harness.cluster.node(NodeID(5))?.certificates.count == 4)
  }

  @Test("Each node without a key has its own placeholder, and can be removed without force")
  func keyless() throws {
    #expect(NodeRecord.placeholderKey(NodeID(5)) != NodeRecord.placeholderKey(NodeID(6)))
    #expect(worker(5).hasNoNodeKey && !record(5, .worker).hasNoNodeKey)
    #expect(worker(5).program == "microk8s" && record(5).program == "muster-0.1.0")
    var harness = try makeHarness()
    harness.alive = []
    try harness.submit(.removeNode(.init(target: "n5", force: false)))
    #expect(harness.cluster.node(NodeID(5)) == nil)
    #expect(harness.cluster.departed(key: NodeRecord.placeholderKey(NodeID(5))) != nil)
  }
}
