import ArgumentParser
import Volumes

/// Reads a whole directory in a process of its own. The agents at both ends of a move start it.
struct DigestDirectory: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "digest-folder", abstract: "Print the digest by which a move verifies a volume.",
    shouldDisplay: false)

  @Flag var withoutContent = false
  @Flag var withoutAliases = false
  @Argument(help: ArgumentHelp(valueName: "folder")) var path: String

  func run() throws {
    let digest = try DirectoryDigest.of(
      path, readsContent: !withoutContent, countsAliases: !withoutAliases)
    Terminal.out(digest + "\n")
  }
}
