import ArgumentParser
import NodeOptions

struct VersionCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "version",
    abstract: "Print the versions of the program, the event schema and the protocol between nodes.",
    discussion: "A program from a package also names the commit that it was built from.")

  @OptionGroup var agent: LocalAgent
  @Option(name: formatNames(), help: "How to print it.")
  var format = TextOrJSON.pretty

  func run() {
    switch format {
    case .pretty:
      let commit = Version.commit.map { "commit \($0)\n" } ?? ""
      Terminal.out(
        "muster \(Version.program)\nevent schema \(Version.eventFormat)\n"
          + "protocol \(Version.protocolNumber)\n"
          + "reads event schemas up to \(Version.newestEventFormat)\n\(commit)")
    case .json:
      let commit = Version.commit.map { "\"commit\":\"\($0)\"," } ?? ""
      Terminal.out(
        "{\(commit)\"eventSchema\":\(Version.eventFormat),"
          + "\"newestEventSchema\":\(Version.newestEventFormat),"
          + "\"protocol\":\(Version.protocolNumber),"
          + "\"schemaVersion\":1,\"version\":\"\(Version.program)\"}\n")
    }
  }
}
