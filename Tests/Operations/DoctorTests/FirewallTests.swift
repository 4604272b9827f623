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
}
