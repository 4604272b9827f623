// What `tools/package` makes, with this build's program.

import Foundation
import Testing

extension Program {
  @Suite("The package", .needs("/usr/bin/dpkg-deb", from: "dpkg"))
  struct PackageTests {
    private static let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent().deletingLastPathComponent()

    /// Runs a command that must succeed, and returns its standard output.
    private func run(_ words: String..., in directory: URL) async throws -> String {
      let path = ProcessInfo.processInfo.environment["PATH"] ?? ""
      let outcome = try await Tool("env", ["PATH=\(path)"] + words, directory)
        .result(within: .seconds(600))
      try #require(outcome.code == 0, "\(words): \(outcome)")
      return outcome.out
    }

    /// Returns the package that `MUSTER_PACKAGE` names, or makes one in `directory`.
    private func package(in directory: URL) async throws -> String {
      if let path = ProcessInfo.processInfo.environment["MUSTER_PACKAGE"] { return path }
      let files = try await run(
        Self.root.path + "/tools/package", "--quick", "--program", Program.executable.path,
        "--output", directory.path, in: directory)
      return String(try #require(files.split(separator: "\n").first { $0.hasSuffix(".deb") }))
    }

    @Test("The package has a program that runs, its unit, completions, and a page for each command")
    func contents() async throws {
      try await withSandbox { sandbox in
        let directory = sandbox.directory
        let package = try await package(in: directory)
        let system = directory.appending(path: "system").path
        _ = try await run("dpkg-deb", "--extract", package, system, in: directory)

        let version = try await run(system + "/usr/bin/muster", "version", in: directory)
          .prefix { $0 != "\n" }
        let description = try await run("dpkg-deb", "--field", package, in: directory)
        #expect(description.contains("Version: \(version.dropFirst("muster ".count))\n"))
        #expect(description.contains(/Depends: .*libc6/))

        let help = try await run(
          system + "/usr/bin/muster", "--experimental-dump-help", in: directory)
        var interface = PublicInterface()
        try interface.add(help: help)
        let commands = interface.abstracts.keys
          .filter { $0 != "muster help" }
          .map { $0.replacing(" ", with: "-") }
        #expect(commands.count > 20)
        let pages = commands.map { "man/man1/\($0).1.gz" }
        for file in pages + ["bash-completion/completions/muster", "doc/muster/manual/Recovery.md"]
        {
          #expect(FileManager.default.fileExists(atPath: "\(system)/usr/share/\(file)"), "\(file)")
        }
        let unit = try String(
          contentsOfFile: system + "/usr/lib/systemd/system/muster.service", encoding: .utf8)
        #expect(unit.contains("\nExecStart=muster agent\n"))
      }
    }
  }
}
