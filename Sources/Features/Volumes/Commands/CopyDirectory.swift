import ArgumentParser
import Platform
import VolumesFeature

/// Makes one pass over a volume in a process of its own. The agent starts it for backups and moves.
struct CopyDirectory: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "copy-folder", abstract: "Bring the copy of a volume up to date.",
    shouldDisplay: false)

  @Argument var json: String

  func run() throws {
    guard let total = try JSON.decode(DirectoryCopy.self, Array(json.utf8)).run() else { return }
    Terminal.out(String(decoding: try JSON.encode(total), as: UTF8.self) + "\n")
  }
}
