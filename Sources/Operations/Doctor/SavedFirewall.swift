import Platform

/// A file from which the machine loads its firewall at a boot.
///
/// If it was saved while Kubernetes ran, it has the rules of Kubernetes, too. Those are outdated at
/// the next boot, and some of them make the loader refuse the whole file.
struct SavedFirewall: Sendable {
  enum Format: Sendable { case iptables, nftables }

  let path: String
  let format: Format
  let text: String
  /// Why `nft --check` refuses it; nil if it does not, or was not asked.
  var refusal: String?

  /// What the names of the chains of kube-proxy, the kubelet and portmap begin with.
  private static let chains = ["KUBE-", "CNI-HOSTPORT-", "CNI-DN-"]
  private static let tables = ["muster", "muster_policy", "kube-proxy", "cni_hostport"]
  /// What the comments of muster's rules in the chains of iptables begin with.
  private static let comment = "muster-pods-"

  private var lines: [Substring] { text.split(separator: "\n").filter { $0.first != "#" } }

  /// Whether `cleaning` would delete something.
  var hasRulesOfKubernetes: Bool {
    let leads = format == .iptables ? ["-A ", "-j ", "-g "] : ["chain ", "jump ", "goto "]
    let marks = leads.flatMap { lead in Self.chains.map { lead + $0 } } + [Self.comment]
    return lines.contains { line in
      let words = line.split(separator: " ")
      return marks.contains { line.firstRange(of: $0) != nil }
        || Self.chains.contains { line.hasPrefix(":" + $0) }
        || words.count > 3 && words[0] == "table" && Self.tables.contains(String(words[2]))
    }
  }

  /// Why the next boot will load none of its rules; nil if nothing is known against that.
  var obstacle: String? {
    let hasCounters = lines.contains { line in
      ["-A KUBE-", "-m nfacct"].allSatisfy { line.firstRange(of: $0) != nil }
    }
    return hasCounters ? "kube-proxy's rules name counters that do not exist then" : refusal
  }

  /// The command that shows all that nft refuses in it.
  var checking: String { "nft --check -f \(shellQuoted(path))" }

  /// The command that leaves only the operator's rules in the file, and keeps a copy of it.
  ///
  /// It does not save the running firewall, which lacks those rules after a boot that has failed.
  var cleaning: String {
    let chain = "(\(Self.chains.joined(separator: "|")))"
    let table = "(\(Self.tables.joined(separator: "|")))"
    let script =
      switch format {
      case .iptables: "/(^:|-[Ajg] )\(chain)|\(Self.comment)/d"
      case .nftables:
        #"/^table \w+ \#(table) \{/,/^\}/d; /^\s*chain \#(chain)/,/^\s*\}/d; "#
          + "/(jump|goto) \(chain)|\(Self.comment)/d"
      }
    return "sed -i.bak -E '\(script)' \(shellQuoted(path))"
  }
}
