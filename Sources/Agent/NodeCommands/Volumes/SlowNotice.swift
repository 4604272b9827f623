import AgentAPI
import Platform

/// Says once, after a minute, that a command still waits, and where to look.
struct SlowNotice {
  private let what: String
  private var due: Deadline? = Deadline(after: .seconds(60))

  init(_ what: String) { self.what = what }

  mutating func reportIfDue(_ report: ProgressHandler) {
    guard due?.hasPassed == true else { return }
    due = nil
    report(
      ProgressLine(progress: "waiting: \(what). For what may be in the way, see: muster status"))
  }
}
