import Testing

@testable import muster

extension FirewallFacts {
  fileprivate func firewalls(at hook: Firewall.Hook, isOfPods: Bool) -> [Firewall] {
    suspects(at: hook, isOfPods: isOfPods).map(\.firewall)
  }
}

@Suite("The doctor's search for a firewall")
struct FirewallTests {
  @Test("A filter table that iptables cannot read counts as nft lists it, without kube-proxy")
  func unreadableFilter() {
    var facts = FirewallFacts(
      nftables: """
        table ip filter {
          chain INPUT {
            type filter hook input priority filter; policy drop;
            ct state established accept
          }
          chain FORWARD {
            type filter hook forward priority filter; policy accept;
            jump KUBE-FIREWALL
          }
          chain KUBE-FIREWALL {
            ip daddr 127.0.0.0/8 drop
          }
        }
        """)
    #expect(facts.firewalls(at: .input, isOfPods: true) == [])
    facts.isFilterOfNftables = true
    #expect(facts.firewalls(at: .input, isOfPods: true) == [.nftables("ip filter INPUT")])
    #expect(facts.firewalls(at: .forward, isOfPods: true) == [])
  }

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
      FirewallFacts(iptables: listing).suspects(at: .input, isOfPods: isOfPods, port: port)
        .flatMap(\.rules).compactMap(\.packets)
    }
    #expect(rules(isOfPods: true, port: 1053) == [])
    #expect(rules(isOfPods: true, port: 6443) == [2])
    #expect(rules(isOfPods: false, port: 10250) == [5])
  }

  @Test("Of two readings, only a counter that has grown counts, however large the others are")
  func growth() {
    func listing(_ packets: Int) -> String {
      """
      -P INPUT DROP -c 500 0
      -A INPUT -s 192.0.2.0/24 -c 9000 0 -j DROP
      -A INPUT -c \(packets) 0 -j REJECT
      """
    }
    func refused(before: Int, after: Int) -> [RefusingRule] {
      FirewallFacts(iptables: listing(after), earlier: (listing(before), ""))
        .suspects(at: .input, isOfPods: false).flatMap(\.rules)
    }
    let three = [RefusingRule(text: "-A INPUT -j REJECT", packets: 3)]
    #expect(refused(before: 7, after: 10) == three)
    #expect(refused(before: 7, after: 7).isEmpty)
    // The firewall was loaded anew.
    #expect(refused(before: 7, after: 3) == three)
  }

  @Test("In nftables it follows jumps and maps, and a rule without a counter is never cleared")
  func nftablesJumps() {
    func listing(_ table: String, _ rule: String) -> String {
      """
      table \(table) {
        chain forward {
          type filter hook forward priority filter; policy accept;
          ct state invalid drop
          tcp dport 22 accept comment "never drop this"
          iifname vmap { "eth0" : jump outer, "lo" : accept }
        }
        chain outer {
          goto last
        }
        chain last {
          \(rule)
        }
      }
      """
    }
    func refused(_ rule: String, after earlier: String, in table: String = "ip own") -> [Int?] {
      FirewallFacts(nftables: listing(table, rule), earlier: ("", listing(table, earlier)))
        .suspects(at: .forward, isOfPods: true).flatMap(\.rules).map(\.packets)
    }
    let seven = "counter packets 7 bytes 70 reject"
    #expect(refused("counter packets 9 bytes 90 reject", after: seven) == [2])
    #expect(refused(seven, after: seven).isEmpty)
    #expect(refused("reject", after: "reject") == [nil])
    #expect(refused("reject", after: "reject", in: "ip6 own").isEmpty)
  }

  @Test("The cure for pods with IPv6 is of that family")
  func cureOfIPv6() {
    let cures = [Firewall.ufw, .nftables("inet own forward")].compactMap {
      $0.commands(forwarding: "fd00::/56").first
    }
    #expect(
      cures == [
        "ip6tables -I FORWARD -s fd00::/56 -j ACCEPT",
        "nft insert rule inet own forward ip6 saddr fd00::/56 accept",
      ])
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
    let nodePort = #"-A KUBE-NODEPORTS -p tcp --comment "shop/six" --dport 30006 -j KUBE-EXT-1"#
    facts.firewalls = [Self.openPorts, FirewallFacts(translations: nodePort, isIPv6: true)]
    let text = try #require(Diagnosis(facts, only: "NET-08").findings.first).finding
    let ports =
      "53/udp (hostPort), 80/tcp (Service shop/web), 443/udp (hostPort), "
      + "30432/tcp (NodePort of shop/db), 30006/tcp with IPv6 (NodePort of shop/six)."
    #expect(text.contains("past ufw") && text.contains(": " + ports), "\(text)")
  }

  @Test("Rules that cannot be read never pass")
  func unknown() {
    var facts = DoctorTests.healthyFacts()
    facts.firewalls = [Self.openPorts]
    facts.firewalls[0].translations = ""
    #expect(Diagnosis(facts, only: "NET-08").findings.first?.level == .skip)
    facts.firewalls = [FirewallFacts(problem: "no answer")]
    #expect(Diagnosis(facts, only: "NET-08").findings.first?.finding.contains("no answer") == true)
  }
}
