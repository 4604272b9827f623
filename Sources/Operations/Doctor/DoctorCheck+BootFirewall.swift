// A firewall that does not load at a boot leaves all of the machine's ports open, in silence.

import Membership
import PlainText

extension DoctorCheck {
  static let bootFirewall = [
    DoctorCheck("NET-09", "the saved firewall") { facts in
      switch facts.bootFirewall.files {
      case .value(let files): verdict(onSaved: files)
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

  private static func verdict(onSaved files: [SavedFirewall]) -> Verdict {
    guard !files.isEmpty else { return .skip("this machine has none") }
    let mixed = files.filter(\.hasRulesOfKubernetes)
    let refusals = files.compactMap { file in
      file.obstacle.map { escapedForDisplay("The next boot loads no rule of \(file.path): \($0)") }
    }
    guard !mixed.isEmpty else {
      guard let refused = files.first(where: { $0.obstacle != nil }) else {
        return .pass("it has no rules of Kubernetes")
      }
      return .warn(refusals.joined(separator: "\n  "), next: refused.checking)
    }
    let paths = joinedList(mixed.map { escapedForDisplay($0.path) }, "and")
    let lines =
      ["the rules of Kubernetes were saved with yours, in \(paths)"]
      + (refusals.isEmpty ? ["They are outdated whenever they are loaded"] : refusals)
      + ["The command below deletes their chains there. Repeat it whenever you save the firewall"]
    let fix = mixed.map(\.cleaning).joined(separator: " && ")
    return Verdict(
      level: refusals.isEmpty ? .warn : .fail, finding: lines.joined(separator: "\n  "), fix: fix)
  }

  private static func verdict(onFailed units: [String], _ files: [SavedFirewall]) -> Verdict {
    guard !units.isEmpty else { return .pass("none has failed") }
    let finding =
      "\(joinedList(units, "and")) failed, so ports that you have closed may be open"
    let restart = "systemctl restart " + units.joined(separator: " ")
    let cleanings = files.filter(\.hasRulesOfKubernetes).map(\.cleaning)
    guard cleanings.isEmpty else {
      return .fail(finding, fix: (cleanings + [restart]).joined(separator: " && "))
    }
    let journal = "journalctl --boot --no-pager" + units.map { " --unit \($0)" }.joined()
    return .fail(finding, next: "\(restart) || \(journal)")
  }
}
