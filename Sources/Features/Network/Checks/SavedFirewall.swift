import Platform

/// A file from which the machine loads its firewall at a boot.
///
/// If it was saved while Kubernetes ran, it has the rules of Kubernetes, too. Those are outdated at
/// the next boot, and some of them make the loader refuse the whole file.
struct SavedFirewall: Sendable {
  enum Format: Sendable { case iptables, ip6tables, nftables }

  /// What came of loading it in an empty network namespace.
  enum Trial: Equatable, Sendable {
    case loads
    case refused(String)
    /// It loads, but iptables cannot read a chain that kube-proxy shares.
    case blocksKubeProxy
    case unknown(String)
  }

  let path: String
  let format: Format
  let text: String
  /// Nil for a file that another one includes.
  var trial: Trial?

  /// What the names of the chains of kube-proxy, the kubelet and portmap begin with.
  private static let chains = ["KUBE-", "CNI-HOSTPORT-", "CNI-DN-"]
  private static let tables = ["muster", "muster_policy", "kube-proxy", "cni_hostport"]
  /// What the comments of muster's rules in the chains of iptables begin with.
  private static let comment = "muster-pods-"

  var hasRulesOfKubernetes: Bool {
    let leads = format == .nftables ? ["chain ", "jump ", "goto "] : ["-A ", "-j ", "-g "]
    let marks = leads.flatMap { lead in Self.chains.map { lead + $0 } } + [Self.comment]
    return text.split(separator: "\n").filter { $0.first != "#" }.contains { line in
      let words = line.split(separator: " ")
      return marks.contains { line.firstRange(of: $0) != nil }
        || Self.chains.contains { line.hasPrefix(":" + $0) }
        || words.count > 3 && words[0] == "table" && Self.tables.contains(String(words[2]))
    }
  }

  /// The command that shows the lines with the names of Kubernetes and muster.
  var search: String {
    let names = Self.chains + ["muster", "kube-proxy", "cni_hostport"]
    return "grep -nE '\(names.joined(separator: "|"))' \(shellQuoted(path))"
  }

  /// The command that loads it, without the path.
  var loader: [String] {
    switch format {
    case .iptables: ["iptables-restore"]
    case .ip6tables: ["ip6tables-restore"]
    case .nftables: ["nft", "-f"]
    }
  }

  /// The command that only checks it against the running machine.
  var check: [String] {
    [loader[0], format == .nftables ? "--check" : "--test"] + loader.dropFirst() + [path]
  }
}
