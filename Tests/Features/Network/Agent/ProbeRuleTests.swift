import Basics
import Membership
import Projections
import Testing

@testable import PodNetwork

@Suite("The rules of the probes")
struct ProbeRuleTests {
  private let failure = ProbeOutcome.failed(FailedProbe(.outside, from: "n1").alert("no answer"))

  @Test("A failure counts after 12 s and three attempts in a row, and ends with one success")
  func tolerance() {
    var ledger = ProbeLedger()
    let subject = ProbeLedger.Subject(.outside)
    // An agent that was paused between two attempts has not seen a lasting failure.
    for second in [0, 60] { ledger.note(failure, of: subject, at: .zero + .seconds(second)) }
    #expect(ledger.alerts.isEmpty && ledger.isUndecided)
    ledger.note(.skipped, of: subject, at: .zero + .seconds(61))
    for second in 62...73 { ledger.note(failure, of: subject, at: .zero + .seconds(second)) }
    #expect(ledger.alerts.isEmpty)
    ledger.note(failure, of: subject, at: .zero + .seconds(74))
    #expect(ledger.alerts.count == 1 && !ledger.isUndecided)
    ledger.note(.passed, of: subject, at: .zero + .seconds(75))
    #expect(ledger.alerts.isEmpty)
  }

  @Test("Every node has its turn, and a round stays small", arguments: [0, 1, 2, 3, 10, 1000])
  func turns(count: Int) {
    let others = (0..<count).map { NodeID(UInt64($0 + 1)) }
    var turns = ProbeRotation(share: 2)
    var tried: Set<NodeID> = []
    for _ in 0...count / 2 {
      let chosen = turns.choose(among: others, failing: Set(others.suffix(5)))
      #expect(chosen.count <= 5 && chosen.isSuperset(of: others.prefix(1)))
      tried.formUnion(chosen)
    }
    #expect(tried == Set(others))
  }

  /// Returns the decisions of rounds that are a second apart, with their seconds.
  private func decisions(in seconds: Int, _ round: (Bool, inout TunnelAttempt.Findings) -> Void)
    -> [String]
  {
    var attempt = TunnelAttempt()
    var isTaken = false
    return (0..<seconds).compactMap { second in
      var findings = TunnelAttempt.Findings()
      round(isTaken, &findings)
      guard let decision = attempt.decide(findings, at: .zero + .seconds(second)) else {
        return nil
      }
      isTaken = decision != .giveUp
      return "\(second) \(decision)"
    }
  }

  @Test("The tunnel is tried only while no direct route carries, and kept only if it works")
  func tunnel() {
    let inCloud = decisions(in: 100) { isTaken, findings in
      findings.directFails = !isTaken
      findings.tunnelPasses = isTaken
    }
    #expect(inCloud == ["6 take", "7 keep"])
    let withoutAnyWay = decisions(in: 3640) { isTaken, findings in findings.directFails = !isTaken }
    #expect(withoutAnyWay == ["6 take", "26 giveUp", "3626 take"])
    let withOneBadPeer = decisions(in: 100) { _, findings in
      findings.directFails = true
      findings.directPasses = true
    }
    #expect(withOneBadPeer.isEmpty)
  }

  @Test("A path's limit is found exactly, and losses of all sizes are no limit")
  func pathSize() async {
    for limit in [1000, 1001, 1350, 1449] {
      #expect(await PathSize.largest(in: 1000..<1450) { $0 <= limit } == limit)
    }
    #expect(await PathSize.largest(in: 1000..<1450) { $0 <= 600 } == nil)
    for period in 2...5 {
      var sent = 0
      let size = await PathSize.largest(in: 1000..<1450) { _ in
        sent += 1
        return sent % period != 0
      }
      #expect(size == nil, "with each \(period). packet lost")
    }
  }

  @Test("Routes carry a smaller size, so that running pods learn it")
  func packetSizes() {
    #expect(PacketSizes(fitting: 1450, path: nil, chosen: nil).routes == nil)
    let narrow = PacketSizes(fitting: 1450, path: 1350, chosen: nil)
    #expect([narrow.pods, narrow.tunnel, narrow.routes] == [1350, 1350, 1350])
    let wide = PacketSizes(fitting: 1450, path: 1350, chosen: 1500)
    #expect([wide.pods, wide.tunnel, wide.routes] == [1500, 1450, nil])
  }

  @Test("With dual stack, each family has its own probes, and the second takes the tunnel")
  func families() throws {
    let nodes = [0, 1].map {
      NodeRange(node: NodeID($0), number: Int($0), address: "10.0.0.1\($0)/24")
    }
    let ranges = try #require(PodRanges("10.244.0.0/16,fd00::/112"))
    let layout = try #require(NetworkLayout(nodes[0], in: ranges, alwaysTunnels: false))
    let peers = [0, 1].compactMap {
      ProbedNetwork(
        layout, family: $0, of: [0: nodes[0], 1: nodes[1]], mtu: 1450, isMTUFixed: false)?
        .peers[NodeID(1)]
    }
    #expect(peers.map { "\($0.address)" } == ["10.244.1.255", "fd00::1ff"])
    #expect(peers.map(\.isDirect) == [true, false])
    // No pod gets the address of the probes.
    #expect("\(layout.plugins(mtu: 1450, prefix: ""))".contains("fd00::fe"))
  }

  @Test("firewalld is asked only for what it lacks")
  func firewalld() throws {
    let pods = try #require(AddressRange.list("10.244.0.0/16"))
    #expect(
      Firewalld.additions(for: pods, zone: "work", to: "udp dport 84730 accept")
        == [
          ["--zone=trusted", "--add-source=10.244.0.0/16"], ["--zone=work", "--add-port=8473/udp"],
        ])
    let rules = Self.zones + "\nudp dport 8473 accept"
    #expect(Firewalld.additions(for: pods, zone: nil, to: rules).isEmpty)
    // The operator's rule for the pods stays after a reload, and puts them into no zone.
    let reloaded = rules.replacing("ip saddr 10.244.0.0/16 goto filter_IN_trusted", with: "")
    #expect(Firewalld.additions(for: pods, zone: nil, to: reloaded).count == 1)
  }

  /// A part of the table of firewalld 1.3.3.
  private static let zones = """
    \tchain filter_INPUT_ZONES {
    \t\tip saddr 10.244.0.0/16 goto filter_IN_trusted
    \t\tiifname "eth0" goto filter_IN_work
    \t\tiifname "eth1" goto filter_IN_trusted
    \t\tgoto filter_IN_public
    \t}
    \tchain filter_IN_public_allow {
    \t\ttcp dport 22 ct state { new, untracked } accept
    \t}
    \tchain filter_IN_work_allow {
    \t\tudp dport 6000-6010 accept
    \t\tip saddr @office tcp dport 5432 accept
    \t\tip saddr 10.244.0.0/16 tcp dport 5433 accept
    \t}
    \tchain filter_IN_trusted {
    \t\tjump filter_IN_trusted_allow
    \t\taccept
    \t}
    """

  @Test("Under firewalld, pods reach only the ports that the node's zone opens, and the cluster's")
  func firewalldPorts() throws {
    let pods = try #require(AddressRange.list("10.244.0.0/16"))
    func openings(_ link: String?, _ rules: String = Self.zones) -> [String]? {
      Firewalld.openings(to: pods, link: link, in: rules)
    }
    #expect(openings("eth0") == ["udp dport 6000-6010", "ip saddr 10.244.0.0/16 tcp dport 5433"])
    #expect(openings("eth2") == ["tcp dport 22"] && openings(nil) == ["tcp dport 22"])
    #expect(openings("eth1") == nil)
    let chosen = Self.zones.replacing("/16 goto filter_IN_trusted", with: "/16 goto filter_IN_home")
    #expect(openings("eth0", chosen) == nil)
    let secondRelease = """
      chain filter_INPUT_POLICIES {
      iifname "eth1" jump filter_IN_trusted
      iifname "eth1" accept
      jump filter_IN_policy_allow-host-ipv6
      jump filter_IN_public
      reject with icmpx admin-prohibited
      }
      chain filter_IN_public_allow {
      tcp dport 22 accept
      }
      """
    #expect(openings("eth0", secondRelease) == ["tcp dport 22"])
    #expect(openings("eth1", secondRelease) == nil)

    let ranges = try #require(PodRanges("10.244.0.0/16"))
    let node = NodeRange(node: NodeID(1), number: 1, address: "10.0.0.1/24")
    var layout = try #require(NetworkLayout(node, in: ranges, alwaysTunnels: true))
    #expect(!layout.table(members: []).contains("reject"))
    layout.openings = openings(nil)
    let rules = try #require(layout.chains.first { $0.name == "incoming" }).rules
    #expect(
      rules.suffix(5) == [
        "tcp dport 1053 accept", "tcp dport 6443 accept", "tcp dport 10250 accept",
        "tcp dport 22 accept", "ip saddr 10.244.0.0/16 counter reject",
      ])
  }

  @Test("What another node sends goes into a command only if it is a name or an address")
  func wellFormed() {
    #expect(FailedProbe(.pods, from: "n1", to: "n2", source: "10.244.0.0/16").isWellFormed)
    #expect(FailedProbe(.agent, from: "n1", to: "n2", source: "fd00::1").isWellFormed)
    #expect(!FailedProbe(.pods, from: "n1", source: "10.0.0.1; reboot").isWellFormed)
    #expect(!FailedProbe(.pods, from: "n1", to: "n2\"}").isWellFormed)
  }
}
