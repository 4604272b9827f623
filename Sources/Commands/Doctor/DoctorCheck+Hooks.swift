// Checks of the operator's hooks and of the files that joining nodes receive.

import Basics
import Membership
import NodeKit
import Projections

extension DoctorCheck {
  static let hooks = [
    onFiles("HOOK-01", "hooks.d") { facts in
      guard let hooks = facts.hooks else { return .pass("not used") }
      let directory = facts.path("hooks.d")
      if let refusal = hooks.refusal ?? hooks.programs.compactMap(\.refusal).first {
        let parts = refusal.split(separator: "; run: ")
        let finding = "\(parts[0]); until this is fixed, no later hook runs"
        return parts.count == 2
          ? .fail(finding, fix: String(parts[1])) : .fail(finding, next: "ls -l \(directory)")
      }
      if !hooks.disabled.isEmpty {
        return .warn(
          "\(hooks.disabled.joined(separator: ", ")) "
            + (hooks.disabled.count == 1
              ? "is not executable, so it is skipped" : "are not executable, so they are skipped"),
          fix: "chmod +x "
            + hooks.disabled.map { facts.path("hooks.d/\($0)") }.joined(separator: " "))
      }
      return .pass("\(counted(hooks.programs.count, "hook")) that only the agent's user can change")
    },
    onFiles("HOOK-02", "failed hooks") { facts in
      switch facts.hookLedger {
      case .unusable(let reason), .unreadable(let reason):
        return .fail(reason, next: "cat \(facts.path("hooks.json"))")
      case .absent: return .pass("no hooks ran here")
      case .value(let ledger):
        guard let failure = ledger.failures.first else {
          return .pass(ledger.handled.map { "handled up to index \($0)" } ?? "all have run")
        }
        let sentences = ledger.failures.map { $0.sentence(now: facts.now) }
        return .fail(
          sentences.joined(separator: "; "),
          next: "ls -l \(facts.path("hooks.d/\(failure.program)"))")
      }
    },
    onFiles("HOOK-03", "files for joining nodes") { facts in
      if let problem = facts.bundleProblems.first {
        return .fail(problem, next: "ls -lR \(facts.path("bundle"))")
      }
      let files = facts.files.count { $0.path.hasPrefix("bundle/") && $0.kind == .file }
      return .pass(
        files == 0 ? "none" : "\(counted(files, "file")) in bundle/")
    },
    onFiles("HOOK-04", "fence hooks") { facts in
      guard let own = facts.fenceHook else { return .skip("only servers run one") }
      let all = [own] + facts.peers.compactMap(\.fenceHook)
      if let hook = all.first(where: { $0.state == .unusable }) {
        let finding = escapedForDisplay("\(hook.node) cannot run its hook: \(hook.problem ?? "")")
        let place = hook == own ? "" : "on \(hook.node): "
        return hook.fix.map { .warn(finding, fix: escapedForDisplay(place + $0)) }
          ?? .warn(finding, next: escapedForDisplay("\(place)head -n 1 \(facts.path("fence"))"))
      }
      let ready = all.filter { $0.state == .ready }.map { escapedForDisplay($0.node) }
      let missing = all.filter { $0.state == .missing }.map { escapedForDisplay($0.node) }
      guard let source = ready.first else { return .pass("none, so only muster fence fences") }
      guard !missing.isEmpty else { return .pass("it can run on \(shortList(ready))") }
      return .warn(
        "there is none on \(shortList(missing)), which may lead: copy it from \(source)",
        next: (source == own.node ? "" : "on \(source): ") + "cat \(facts.path("fence"))")
    },
  ]
}
