import ArgumentParser
import NodeKit

/// Examines a log in a process of its own, because damage may end it by a signal. `agent` and
/// `repair` start it and read its output.
struct ExamineLog: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "examine-log", abstract: "Examine a log that may be damaged.",
    shouldDisplay: false)

  @Argument var directory: String
  @Flag(help: "Recompute every hash.") var whole = false
  @Flag(help: "Report every intact entry.") var each = false
  @Flag(help: "Examine the files of a Kubernetes datastore.") var datastore = false

  func run() {
    if datastore { return LogExamination.performDatastore(directory, isWhole: whole) }
    if each { return LogExamination.performEach(directory: directory) }
    LogExamination.perform(directory: directory, isWhole: whole)
  }
}
