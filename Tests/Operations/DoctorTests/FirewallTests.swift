import Testing

@testable import Doctor

@Suite("The doctor's search for a firewall")
struct FirewallTests {
  private static let ruleset = """
    table inet muster {
      chain forwarded {
        type filter hook forward priority -10; policy accept;
        udp dport 8473 ip daddr @members drop
      }
    }
    table inet filter {
      chain input {
        type filter hook input priority filter; policy drop;
      }
      chain forward {
        type filter hook forward priority filter; policy accept;
      }
      chain unused {
        drop
      }
    }
    """

  @Test("It names only chains of others that drop something at the hook in question")
  func nftables() {
    let facts = FirewallFacts(nftables: Self.ruleset)
    #expect(facts.firewalls(at: .input, isOfPods: true) == [.nftables("inet filter input")])
    #expect(facts.firewalls(at: .forward, isOfPods: true).isEmpty)
  }

  @Test("A policy of iptables stops other nodes, but not the pods, for which muster has rules")
  func iptables() {
    var facts = FirewallFacts(iptables: "-P INPUT DROP\n-A KUBE-FORWARD -j DROP\n", hasUFW: true)
    #expect(facts.firewalls(at: .input, isOfPods: false) == [.ufw])
    #expect(facts.firewalls(at: .input, isOfPods: true).isEmpty)
    #expect(facts.firewalls(at: .forward, isOfPods: true).isEmpty)
    facts.iptables = "-A FORWARD -p tcp -j REJECT --reject-with tcp-reset\n"
    facts.hasUFW = false
    #expect(facts.firewalls(at: .forward, isOfPods: true) == [.iptables])
  }

  @Test("A rule in another chain counts once it has refused a packet, if pods get that far")
  func jumps() {
    let listing = """
      -A INPUT -c 9 900 -j KUBE-FIREWALL
      -A INPUT -c 9 900 -j before
      -A INPUT -s 10.244.0.0/16 -m comment --comment "muster-pods-3-10.244.0.0/16" -c 0 0 -j ACCEPT
      -A INPUT -c 5 500 -j last
      -A KUBE-FIREWALL -c 1 100 -j DROP
      -A before -m conntrack --ctstate INVALID -c 1 100 -j DROP
      -A before -s 192.0.2.0/24 -c 0 0 -j DROP
      -A before -p tcp -m multiport --dports 23,6000:6500 -c 2 200 -j DROP
      -A last -c 5 500 -j REJECT
      """
    func rules(isOfPods: Bool, port: Int) -> [Int] {
      FirewallFacts(iptables: listing).refusals(at: .input, isOfPods: isOfPods, port: port)
        .map(\.packets)
    }
    #expect(rules(isOfPods: true, port: 1053) == [])
    #expect(rules(isOfPods: true, port: 6443) == [2])
    #expect(rules(isOfPods: false, port: 10250) == [5])
  }

  static let openPorts = FirewallFacts(
    iptables: """
      -P INPUT DROP -c 0 0
      -A INPUT -c 0 0 -j user
      -A user -p tcp -m tcp --dport 443 -c 0 0 -j ACCEPT
      -A user -s 10.0.0.0/24 -p tcp -m tcp --dport 30432 -c 0 0 -j ACCEPT
      """,
    translations: """
      -A CNI-HOSTPORT-DNAT -p udp -m multiport --dports 53,443 -j CNI-DN-1
      -A KUBE-NODEPORTS -p tcp -m comment --comment "shop/db:sql" --dport 30432 -j KUBE-EXT-1
      -A KUBE-SERVICES -p tcp -m comment --comment "shop/db:sql cluster IP" --dport 1 -j KUBE-SVC-1
      -A KUBE-SERVICES -p tcp -m comment --comment "shop/web balancer" --dport 80 -j KUBE-EXT-2
      -A KUBE-SERVICES -p tcp -m comment --comment "shop/web balancer" --dport 443 -j KUBE-EXT-3
      -A KUBE-SERVICES -p tcp -m comment --comment "shop/own balancer" --dport 81 -j KUBE-FW-4
      """, hasUFW: true)

  @Test("Each port that leads to a pod is listed, unless the firewall admits everybody to it")
  func pastTheFirewall() throws {
    var facts = DoctorTests.healthyFacts()
    facts.firewall = Self.openPorts
    let text = try #require(Diagnosis(facts, only: "NET-08").findings.first).finding
    let ports =
      "53/udp (hostPort), 80/tcp (Service shop/web), 443/udp (hostPort), "
      + "30432/tcp (NodePort of shop/db)."
    #expect(text.contains("past ufw") && text.contains(": " + ports), "\(text)")
  }

  @Test("Rules that cannot be read never pass")
  func unknown() {
    var facts = DoctorTests.healthyFacts()
    facts.firewall = Self.openPorts
    facts.firewall?.translations = ""
    #expect(Diagnosis(facts, only: "NET-08").findings.first?.level == .skip)
    facts.firewall = FirewallFacts(problem: "no answer")
    #expect(Diagnosis(facts, only: "NET-08").findings.first?.finding.contains("no answer") == true)
  }
}
