// A firewall that does not load at a boot leaves all of the machine's ports open, in silence.

import Basics
import Membership
import Platform

extension DoctorCheck {
  static let bootFirewall = [
    DoctorCheck("NET-09", "the saved firewall") { facts in
      switch facts.bootFirewall.files {
      case .value(let files): verdict(onSaved: files, needsIptables: !facts.hasProxyTable)
      case .absent: .skip("no pod can run here")
      case .unreadable(let why), .unusable(let why): .skip("it cannot be read: \(why)")
      }
    },
    DoctorCheck("NET-10", "the firewall's units") { facts in
      switch facts.bootFirewall.failedUnits {
      case .value(let units): verdict(onFailed: units, facts.bootFirewall.files.value ?? [])
      case .absent: .skip("no pod can run here, or the machine has no systemd")
      case .unreadable(let why), .unusable(let why): .skip("systemd does not say: \(why)")
      }
    },
  ]

  private static func verdict(onSaved files: [SavedFirewall], needsIptables: Bool) -> Verdict {
    guard !files.isEmpty else { return .skip("this machine has none") }
    var harms: [String] = []
    var doubts: [String] = []
    var next: String?
    for file in files {
      switch file.trial {
      case .refused(let why):
        harms.append("In a trial of the next boot, \(file.path) does not load: \(why)")
        next = next ?? file.check.map { shellQuoted($0) }.joined(separator: " ")
      case .blocksKubeProxy where needsIptables:
        harms.append(
          "Once \(file.path) is loaded, kube-proxy cannot work: iptables cannot read a rule in the "
            + "table filter or nat. Move those rules into a table of your own")
        next = next ?? "grep -n -A 9 -E 'table (ip )?(filter|nat)' \(shellQuoted(file.path))"
      case .unknown(let why): doubts.append("\(file.path) cannot be tried: \(why)")
      default: break
      }
    }
    let mixed = files.filter(\.hasRulesOfKubernetes)
    guard let next = mixed.first?.search ?? next else {
      guard let doubt = doubts.first else {
        return .pass("it loads, and has no rules of Kubernetes")
      }
      return .skip(escapedForDisplay(doubt))
    }
    let lines = (advice(on: mixed) + harms).map { escapedForDisplay($0) }
    return .problem(
      lines.joined(separator: "\n  "), fails: !mixed.isEmpty && !harms.isEmpty, next: next)
  }

  /// Returns the lines about the files that have rules of Kubernetes; none without such files.
  private static func advice(on mixed: [SavedFirewall]) -> [String] {
    guard !mixed.isEmpty else { return [] }
    return [
      "the rules of Kubernetes were saved with yours, in \(joinedList(mixed.map(\.path), "and"))",
      "Keep only your own rules or your own table there, as the manual's page Firewall shows",
    ]
  }

  private static func verdict(onFailed units: [String], _ files: [SavedFirewall]) -> Verdict {
    guard !units.isEmpty else { return .pass("none has failed") }
    let lines =
      ["\(joinedList(units, "and")) failed, so ports that you have closed may be open"]
      + advice(on: files.filter(\.hasRulesOfKubernetes)).map { escapedForDisplay($0) }
    let restart = "systemctl restart " + units.joined(separator: " ")
    let journal = "journalctl --boot --no-pager" + units.map { " --unit \($0)" }.joined()
    return .fail(lines.joined(separator: "\n  "), next: "\(restart) || \(journal)")
  }
}

extension DoctorFacts {
  /// Whether kube-proxy runs in the mode `nftables`.
  fileprivate var hasProxyTable: Bool {
    firewalls.contains { $0.nftables.firstRange(of: " kube-proxy {") != nil }
  }
}
