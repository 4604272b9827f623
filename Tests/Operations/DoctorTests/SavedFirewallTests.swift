import Foundation
import Platform
import Testing

@testable import Doctor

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
    path: "/etc/iptables/rules.v4", format: .iptables, text: iptables.replacing("+", with: ""))

  @Test("The printed command leaves exactly the operator's rules", arguments: [true, false])
  func cleaning(isIptables: Bool) async throws {
    let marked = isIptables ? Self.iptables : Self.nftables
    let path = NSTemporaryDirectory() + "saved rules \(UUID())"
    defer { for name in [path, path + ".bak"] { unlink(name) } }
    func saved() throws -> SavedFirewall {
      SavedFirewall(
        path: path, format: isIptables ? .iptables : .nftables,
        text: try PathReader.text(of: path) ?? "")
    }
    try marked.replacing("+", with: "").write(toFile: path, atomically: false, encoding: .utf8)
    let before = try saved()
    try await LocalMachine.run(["sh", "-c", before.cleaning])
    let after = try saved()
    let own = marked.split(separator: "\n").filter { $0.first != "+" }
    #expect(after.text.split(separator: "\n") == own)
    #expect(before.hasRulesOfKubernetes && !after.hasRulesOfKubernetes && after.obstacle == nil)
  }

  @Test("The cure of a failed unit cleans the file first")
  func failedUnit() throws {
    var facts = DoctorTests.healthyFacts()
    facts.bootFirewall = BootFirewall(
      files: .value([Self.mixed]), failedUnits: .value(["a.service"]))
    let found = try #require(Diagnosis(facts, only: "NET-10").findings.first)
    #expect(found.fix == Self.mixed.cleaning + " && systemctl restart a.service")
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
