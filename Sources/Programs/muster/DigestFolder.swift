import ArgumentParser
import Volumes

/// Reads a whole folder in a process of its own. The agents at both ends of a move start it.
struct DigestFolder: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "digest-folder", abstract: "Print the digest by which a move verifies a volume.",
    shouldDisplay: false)

  @Flag var withoutContent = false
  @Argument var folder: String

  func run() throws {
    Terminal.out(try FolderDigest.of(folder, readsContent: !withoutContent) + "\n")
  }
}
