import ArgumentParser
import VolumesFeature

/// Reads a whole directory in a process of its own. The agents at both ends of a move start it.
struct DigestDirectory: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "digest-folder", abstract: "Print the digest by which a move verifies a volume.",
    shouldDisplay: false)

  @Argument(help: ArgumentHelp(valueName: "directory")) var path: String

  func run() throws {
    Terminal.out(try DirectoryDigest.of(path) + "\n")
  }
}
