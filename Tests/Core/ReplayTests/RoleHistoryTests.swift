// The history of nodes that were promoted and demoted.

import Basics
import Membership
import Projections
import Replay
import Testing

@Suite("Changed roles in history")
struct RoleHistoryTests {
  /// n2 is demoted, w5 promoted, n2 promoted again.
  private func story() throws -> HistoryBuilder {
    var story = HistoryBuilder()
    story.append(.clusterFormed(ClusterFormed(cluster: ClusterID(7), first: record(1))))
    story.append(.leaderElected(LeaderElected(node: NodeID(1))), term: 2)
    for n in 2...4 { try story.join(n) }
    try story.join(5, .worker)
    try story.request(.changeRole(.init(target: "n2", role: .worker)), reason: "too small")
    try story.reconcileRoles()
    for n in [5, 2] {
      try story.request(
        .changeRole(
          .init(target: "n\(n)", role: .controlPlane, endpoints: record(n).endpoints)))
      try story.reconcileRoles()
    }
    return story
  }

  private func last(_ type: EventType, _ story: HistoryBuilder) throws -> RecordedEvent {
    try #require(
      try story.history.last(atOrBefore: story.history.head, types: [type]) { _ in true })
  }

  @Test("A demotion is caused by its first event, a first role by the promotion")
  func causes() throws {
    let story = try story()
    let demoted = try last(.nodeDemoted, story)
    let began = try #require(story.states[Int(demoted.index) - 1].departure?.index)
    let causes = try story.history.causes(
      of: demoted, before: story.states[Int(demoted.index) - 1])
    #expect(causes.map(\.index) == [began])
    let promoted = try last(.nodePromoted, story)
    let effects = try story.history.effects(of: promoted.index)
    #expect(effects.contains { $0.event.envelope.event.type == .roleAssigned })
  }

  @Test("Blame and why name the events of a changed role, and facts show it at once")
  func told() throws {
    let story = try story()
    let head = story.history.head
    let demoted = try last(.nodeDemoted, story)
    let promoted = try last(.nodePromoted, story)
    func origin(_ path: String, at index: UInt64) throws -> UInt64? {
      try Blame.lines(story.history, at: index, path: path).first?.origin.recorded.index
    }
    #expect(try origin("nodes.n2.role", at: head) == promoted.index)
    #expect(try origin("nodes.n2.role", at: demoted.index) == demoted.index)
    let joined = story.cluster.node(NodeID(2))?.joinIndex
    #expect(try origin("nodes.n2.role", at: demoted.index - 1) == joined)
    let state = story.states[Int(demoted.index)]
    #expect(Facts(state)["nodes.n2.role"] == "worker")
    #expect(Facts(story.states[Int(demoted.index) - 1])["departure.kind"] == "demote")
    let row = NodeTable(state, now: story.now).rows.first { $0.name == "n2" }
    #expect(row?.statusRole == "worker" && row?.roles == "<none>")
    let before = NodeTable(story.states[Int(demoted.index) - 1], now: story.now)
    #expect(before.rows.first { $0.name == "n2" }?.state == .demoting)
    let why = try Why(story.history, "n2", at: demoted.index).text
    #expect(why.contains("n2 is a worker") && why.contains("node.demoted"))
    #expect(why.contains("too small"))
  }

  @Test("A simulated promotion or demotion ends like the real one")
  func whatIf() throws {
    let story = try story()
    for member in story.cluster.nodes {
      var copy = story
      let finding = try WhatIf(.demote(member.name), on: story.cluster, basis: "")
      try copy.request(.changeRole(.init(target: member.name, role: .worker)))
      if let leader = copy.cluster.leader, copy.cluster.node(leader)?.datastoreRole != .voter {
        #expect(finding.leaderMoves != nil)
        continue
      }
      try copy.reconcileRoles()
      #expect(finding.refusals.isEmpty)
      #expect(finding.after.voters == copy.cluster.nodes(.voter).map(\.name))
      #expect(finding.after.endpoints == EndpointList(copy.cluster).apiservers.map(\.description))
      let back = try WhatIf(.promote(member.name), on: copy.cluster, basis: "")
      #expect(back.after.endpoints.count == finding.after.endpoints.count + 1)
      #expect(back.exitCode == .success)
    }
    let alone = try WhatIf(.demote("n1"), on: story.states[2], basis: "")
    #expect(alone.exitCode == .dangerous && alone.losesQuorum)
  }

  /// n1, n2 and two workers: one of muster and one of MicroK8s with both certificates.
  private func withMicroK8s() throws -> HistoryBuilder {
    var story = HistoryBuilder()
    story.append(.clusterFormed(ClusterFormed(cluster: ClusterID(7), first: record(1))))
    story.append(.leaderElected(LeaderElected(node: NodeID(1))), term: 2)
    try story.join(2)
    try story.join(5, .worker)
    var foreign = record(6, .worker)
    foreign.key = NodeRecord.placeholderKey(foreign.id)
    foreign.versionField = NodeRecord.microK8sVersion
    try story.request(
      .issueToken(
        TokenIssued(
          id: TokenID(66), secrets: [.init(hash: digest(1, 66), roles: [.worker])], uses: 1,
          expires: nil)))
    try story.request(.join(.init(node: foreign, secret: digest(1, 66))))
    for use in CertificateUse.allCases {
      try story.request(
        .issueCertificate(
          CertificateIssued(
            node: foreign.id, subject: use.subject(of: foreign.name), certificate: digest(4, 4),
            serial: [7], expires: story.now + .seconds(86_400))))
    }
    return story
  }

  @Test("A promotion or demotion that is impossible or changes nothing is predicted")
  func notPromoted() throws {
    let story = try withMicroK8s()
    func suppose(_ change: WhatIfChange, unreachable: Set<String> = []) throws -> WhatIf {
      try WhatIf(change, on: story.cluster, unreachable: unreachable)
    }
    let foreign = try suppose(.promote("n6"))
    #expect(foreign.exitCode == .refused && foreign.steps.isEmpty)
    #expect(foreign.text.contains("REFUSED: ") && foreign.text.contains("it stays a worker"))
    #expect(throws: HistoryQueryError.self) { try suppose(.promote("nobody")) }
    let silent = try suppose(.promote("n5"), unreachable: ["n5"])
    #expect(silent.refusals == [.nodeUnreachable("n5")] && silent.exitCode == .unreachable)
    for (finding, words) in [
      (try suppose(.promote("n2")), "nothing: n2 is a server already"),
      (try suppose(.demote("n5")), "nothing: n5 is a worker already"),
    ] {
      #expect(finding.exitCode == .success && finding.steps.count == 1, "\(finding.text)")
      #expect(finding.steps.first?.hasPrefix(words) == true, "\(finding.text)")
      #expect(finding.after.voters == finding.before.voters && finding.leaderMoves == nil)
    }
    // A node named by its address, on a machine where another node uses the default ports.
    var crowded = story
    var neighbour = record(7, .worker)
    neighbour.endpoints.cluster = address("10.0.0.1:25007")
    try crowded.request(
      .issueToken(
        TokenIssued(
          id: TokenID(67), secrets: [.init(hash: digest(1, 67), roles: [.worker])], uses: 1,
          expires: nil)))
    try crowded.request(.join(.init(node: neighbour, secret: digest(1, 67))))
    let finding = try WhatIf(.promote("10.0.0.1:25007"), on: crowded.cluster, basis: "")
    #expect(finding.refusals.isEmpty && finding.after.endpoints.contains("10.0.0.1:16444"))
  }

  @Test("Why of a MicroK8s worker includes its certificates")
  func certificates() throws {
    let story = try withMicroK8s()
    let issued = try story.history.lines(EventFilter(types: [.certificateIssued]))
    let why = try Why(story.history, "n6", at: story.history.head)
    let told = why.chain.filter { step in issued.contains { $0.recorded == step.line.recorded } }
    #expect(issued.count == 2 && told.count == 2)
    for use in CertificateUse.allCases {
      #expect(told.contains { $0.words.contains(use.subject(of: "n6")) }, "\(why.text)")
    }
    #expect(!(try Why(story.history, "n5", at: story.history.head).text).contains("certificate"))
  }

  @Test("An unknown event type is refused with the nearest ones")
  func types() throws {
    for type in EventType.allCases {
      #expect(try EventFilter.types(named: type.name) == [type])
      let kind = String(type.name.prefix { $0 != "." })
      #expect(try EventFilter.types(named: kind).contains(type))
      // A typing error leads back to the right type.
      for wrong in [type.name.dropLast(), type.name.dropFirst(), (type.name + "s")[...]] {
        do {
          _ = try EventFilter.types(named: String(wrong))
          Issue.record("\(wrong) is taken")
        } catch {
          #expect(error.exitCode == .usage && "\(error)".contains(type.name), "\(error)")
        }
      }
    }
    for wrong in ["node.nope", "", ".", "node.", "no de", String(repeating: "ä", count: 10_000)] {
      #expect(throws: HistoryQueryError.self) { try EventFilter.types(named: wrong) }
    }
  }
}
