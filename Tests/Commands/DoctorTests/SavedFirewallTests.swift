import Testing

@testable import muster

@Suite("A firewall that was saved on a running node")
struct SavedFirewallTests {
  // The lines that begin with a plus sign are those of Kubernetes.
  private static let iptables = """
    *filter
    :INPUT ACCEPT [0:0]
    +:KUBE-FORWARD - [0:0]
    -A INPUT -p tcp -m tcp --dport 6443 -m comment --comment KUBE-API -j DROP
    +-A FORWARD -m comment --comment "kubernetes forwarding rules" -j KUBE-FORWARD
    +-A FORWARD -s 10.244.0.0/16 -m comment --comment "muster-pods-0-10.244.0.0/16" -j ACCEPT
    +-A KUBE-FORWARD -m conntrack --ctstate INVALID -m nfacct --nfacct-name  dropped -j DROP
    +[0:0] -A CNI-DN-1 -p tcp -j DNAT --to-destination 10.244.0.5:80
    -A FORWARD -j CNI-FORWARD
    COMMIT
    """
  private static let nftables = """
    flush ruleset
    +table inet muster {
    +\tchain incoming {
    +\t}
    +}
    table ip filter {
    +\tchain KUBE-FIREWALL {
    +\t\tdrop
    +\t}
    \tchain INPUT {
    +\t\tcounter packets 0 bytes 0 jump KUBE-FIREWALL
    \t\ttcp dport 23 drop
    \t}
    }
    table inet muster_own {
    }
    """

  static let mixed = SavedFirewall(
    path: "/etc/iptables/rules.v4", format: .iptables, text: iptables.replacing("+", with: ""),
    trial: .refused("no such counter"))

  private func finding(_ id: String, _ file: SavedFirewall, running ruleset: String = "") throws
    -> DoctorCheck.Verdict
  {
    var facts = DoctorTests.healthyFacts()
    facts.bootFirewall = BootFirewall(files: .value([file]), failedUnits: .value(["a.service"]))
    facts.firewalls = [FirewallFacts(nftables: ruleset)]
    return try #require(Diagnosis(facts, only: id).findings.first)
  }

  @Test("The rules of Kubernetes are told from the operator's", arguments: [true, false])
  func owners(isIptables: Bool) {
    let lines = (isIptables ? Self.iptables : Self.nftables).split(separator: "\n")
    func isMixed(_ lines: [Substring]) -> Bool {
      let text = lines.joined(separator: "\n").replacing("+", with: "")
      return SavedFirewall(path: "/a", format: isIptables ? .iptables : .nftables, text: text)
        .hasRulesOfKubernetes
    }
    #expect(isMixed(lines) && !isMixed(lines.filter { $0.first != "+" }))
  }

  @Test("No printed command changes the file", arguments: ["NET-09", "NET-10"])
  func noEdit(id: String) throws {
    let found = try finding(id, Self.mixed)
    #expect(found.level == .fail && "\(found)".contains("Keep only your own rules"))
    #expect(!found.isFix && found.fix?.contains("sed") == false)
  }

  @Test("Only a file that has loaded passes, and one that ends kube-proxy only without iptables")
  func verdicts() throws {
    func level(_ trial: SavedFirewall.Trial, running ruleset: String = "") throws -> Diagnosis.Level
    {
      let file = SavedFirewall(path: "/a", format: .nftables, text: "", trial: trial)
      return try finding("NET-09", file, running: ruleset).level
    }
    let trials: [SavedFirewall.Trial] = [.loads, .unknown("a"), .refused("a"), .blocksKubeProxy]
    #expect(try trials.map { try level($0) } == [.pass, .skip, .warn, .warn])
    #expect(try level(.blocksKubeProxy, running: "table ip kube-proxy {\n}") == .pass)
  }

  @Test("What cannot be read never passes", arguments: ["NET-09", "NET-10"])
  func unknown(id: String) {
    var facts = DoctorTests.healthyFacts()
    facts.bootFirewall = BootFirewall(files: .unreadable("no"), failedUnits: .unreadable("no"))
    #expect(Diagnosis(facts, only: id).findings.first?.level == .skip)
  }

  @Test("The files that a ruleset includes are found")
  func includes() {
    let text = "#include \"/etc/old.nft\"\n  include \"/etc/nftables.d/*.nft\"\n"
    #expect(BootFirewall.includes(in: text) == ["/etc/nftables.d/*.nft"])
  }
}
