import Basics
import Membership
import Platform

/// The apt repository that `install.sh` has added to this machine. apt verifies its files.
package struct MusterRepository: Sendable {
  private static let sources = "/etc/apt/sources.list.d/muster.sources"
  private static let architectures = ["amd64", "arm64"]

  /// Takes the place of apt's own directories, so that the machine's lists stay as they are.
  private let folder: String

  /// Fetches the index into an empty directory.
  package init(in folder: String) async throws {
    self.folder = folder
    guard try await LocalMachine.status(of: Self.sources) != nil else {
      throw Failure(
        "this machine has no repository of muster in \(Self.sources). Download the release's "
          + "packages or tar files, and name them, as in: muster upgrade ./muster_*.deb", .refused)
    }
    try await LocalMachine.run(["mkdir", "-p", folder + "/lists/partial"])
    try await apt("apt-get", "update", "-o", "APT::Update::Error-Mode=any")
  }

  /// Returns the versions that it has.
  package func versions() async throws -> [String] {
    let lines = try await apt("apt-cache", "madison", "muster").split(separator: "\n")
    // A line is like `muster | 0.9.0 | ADDRESS`.
    return lines.compactMap { $0.split(separator: " ").dropFirst(2).first.map(String.init) }
  }

  /// Downloads the packages of a version for all architectures, and returns their paths.
  package func download(_ version: String) async throws -> [String] {
    var paths: [String] = []
    for architecture in Self.architectures {
      try await apt("apt-get", "download", "muster:\(architecture)=\(version)")
      let name = MusterPackage.Format.deb.fileName(version: version, architecture: architecture)
      paths.append("\(folder)/\(name)")
    }
    return paths
  }

  @discardableResult
  private func apt(_ program: String, _ arguments: String...) async throws -> String {
    let options = [
      "Dir::Etc::SourceList=\(Self.sources)", "Dir::Etc::SourceParts=-",
      "Dir::State::Lists=\(folder)/lists", "Dir::State::status=/dev/null", "Dir::Cache=\(folder)",
      "APT::Architectures=\(Self.architectures.joined(separator: ","))", "APT::Sandbox::User=root",
    ]
    let words = ["env", "--chdir", folder, program, "-qq"] + options.flatMap { ["-o", $0] }
    let output = try await LocalMachine.attempt(
      words + arguments, .init(limit: .seconds(3600), inheritsEnvironment: true))
    guard output.code == 0 else { throw output.failure(of: program) }
    return output.text
  }
}
