import ArgumentParser
import Basics

struct DoctorCommand: AsyncParsableCommand, ReportsFaultTolerance {
  static let configuration = CommandConfiguration(
    commandName: "doctor", abstract: "Find out what is wrong with this node, and how to fix it.",
    discussion: """
      Works with and without a running agent, takes five seconds at most, and changes nothing. \
      Each problem has a stable id, a finding with values, and a command that fixes it or is the \
      next one to type. Exits 0 if no check fails (warnings do not count), else 1.

      Examples:

        muster doctor
        muster doctor --check MU-NET-03
      """)

  @OptionGroup var agent: LocalAgent
  @OptionGroup var output: OutputOptions
  @Option(
    help: ArgumentHelp("Only this check, like MU-NET-03.", valueName: "id"),
    completion: .list(Diagnosis.ids))
  var check: String?
  @Flag(help: "List the checks without running them.")
  var list = false
  @Flag(help: "Show the checks that pass or were skipped, too.")
  var all = false

  func validate() throws {
    if let check, !Diagnosis.hasCheck(check) {
      throw ValidationError("there is no check \(check); muster doctor --list has all")
    }
  }

  private static var listDocument: JSONValue {
    let checks = zip(Diagnosis.ids, Diagnosis.list.split(separator: "\n")).map { id, line in
      JSONValue.object([
        ("id", .string(id)), ("title", .string(TypedValue.trimmed(line.dropFirst(id.count)))),
      ])
    }
    return .answer([("checks", .array(checks))])
  }

  func run() async throws {
    if list { return output.print(Diagnosis.list, Self.listDocument) }
    let diagnosis = await Diagnosis.examine(agent.directory, only: check)
    switch output.format {
    case .pretty: Terminal.out(diagnosis.text(showsAll: all || check != nil, on: Terminal.screen))
    case .json, .yaml: Terminal.out(try diagnosis.rendered(yaml: output.format == .yaml))
    }
    if !diagnosis.isGood { throw ExitCode.failure }
  }
}
