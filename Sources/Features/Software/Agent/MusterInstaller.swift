import Basics
package import FeatureKit
import Glibc
import Kubernetes
import Logging
package import Membership
package import NodeKit
import Platform

/// This node's part in the upgrade of muster. `InstallScript` does what the agent cannot outlive.
package struct MusterInstaller: FeatureOperation {
  /// How much larger than a package its files may be, unpacked for the trial and then installed.
  private static let expansion: Int64 = 8
  private static let byHand = "Upgrade that machine by hand, as the manual's page Upgrades.md says"

  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  private var packageFile: String { directory.upgrade + "/package" }
  private var newFiles: String { directory.upgrade + "/new" }

  // MARK: Before the rollout

  /// Throws why this node could not install a release.
  /// - Parameter withFiles: whether it also fetches its package, and runs the program in it.
  package func check(_ release: MusterRelease, withFiles: Bool) async throws {
    guard NodeVersion(Version.program).precedes(release.version) else { return }
    let query = ["systemctl", "show", "--property=MainPID", "--value", "muster.service"]
    guard try await LocalMachine.attempt(query).lines.last == "\(getpid())" else {
      throw Failure("its agent is not that of muster.service. \(Self.byHand)", .refused)
    }
    let package = try await ownPackage(of: release)
    let store = TarballStore(directory)
    try store.requireRoom(for: package.file.size * Self.expansion)
    guard withFiles else { return }
    // The store deletes after an hour what no setting names, and a rollout may pause for longer.
    let isSource = store.has(package.file)
    try await TarballDistributor(agent).fetch(package.file)
    try directory.removeTree(directory.upgrade)
    try directory.makeDirectory(directory.upgrade)
    do {
      try await LocalMachine.run(["ln", store.path(of: package.file.digest), packageFile])
      try await LocalMachine.sync(directory.upgrade)
      if !isSource { try directory.remove(store.path(of: package.file.digest)) }
      try await unpack(package, expecting: release.version)
    } catch {
      try directory.removeTree(directory.upgrade)
      throw error
    }
  }

  private func ownPackage(of release: MusterRelease) async throws -> MusterPackage {
    let format = try await installedFormat()
    let architecture = ProgramStore.architecture
    let fitting = release.packages.first {
      $0.format == format && $0.file.architectures.contains(architecture)
    }
    if let fitting { return fitting }
    let name = format.fileName(version: release.version, architecture: architecture)
    throw Failure(
      "it needs \(name). Download one file for each kind of machine, and name them all", .refused)
  }

  private func installedFormat() async throws -> MusterPackage.Format {
    let program = ThisProgram.path
    for format in [MusterPackage.Format.deb, .tar] {
      let paths = InstallScript.files.map { "\(format.prefix)/\($0)" }
      if program == paths[0], try await LocalMachine.status(of: paths[1]) != nil { return format }
    }
    throw Failure(
      "its \(escapedForDisplay(program)) is not from a package or a tar file. \(Self.byHand)",
      .refused)
  }

  /// Puts the package's files into `newFiles`, and throws unless its program runs here.
  private func unpack(_ package: MusterPackage, expecting version: String) async throws {
    let unpacked = directory.upgrade + "/unpacked"
    for folder in [unpacked, newFiles] { try directory.removeTree(folder) }
    try directory.makeDirectory(unpacked)
    let isDeb = package.format == .deb
    let words =
      isDeb
      ? ["dpkg-deb", "--extract", packageFile, unpacked]
      : ["tar", "-C", unpacked, "-xf", packageFile]
    let output = try await LocalMachine.attempt(words, .longTimeout)
    guard output.code == 0 else {
      throw Failure("the package cannot be unpacked: \(output.errorLines.first ?? "")", .refused)
    }
    try directory.move(isDeb ? unpacked + "/usr" : unpacked, to: newFiles)
    let answer = await LocalMachine.outcome(of: [newFiles + "/bin/muster", "version"], .init())
    guard answer.code == 0 else {
      throw Failure("muster \(version) does not run there: \(answer.failure(of: "muster"))")
    }
    guard answer.lines.first == "muster \(version)" else {
      let found = quoted(String(answer.text.prefix { !$0.isNewline }.prefix(80)))
      throw Failure("the package of muster \(version) has \(found)", .refused)
    }
  }

  // MARK: Its turn

  /// Takes the turn a little further. The earlier agent begins it, and the later one ends it.
  /// - Returns: nil once the release is installed.
  package func take(turn index: UInt64, _ release: MusterRelease) async throws -> StepOutcome? {
    // The script's result is final only after its end.
    guard try await !isAtWork() else { return .pending }
    let progress = InstallProgress(
      turn: index, to: release.version, running: Version.program,
      result: try await LocalMachine.text(of: InstallScript.notes + "/result") ?? "",
      hasPackage: directory.exists(packageFile))
    switch progress {
    case .due:
      try await startScript(turn: index, release)
      return .pending
    case .installed:
      try directory.removeTree(directory.upgrade)
      return nil
    case .failed(let reason): return .failed(reason: reason)
    }
  }

  /// Returns whether the script runs.
  package func isAtWork() async throws -> Bool {
    let state = try await LocalMachine.attempt(["systemctl", "is-active", InstallScript.unit])
    return !["inactive", "failed", "unknown"].contains(state.lines.first)
  }

  /// Whether a script may wait for `reportReady`.
  package var mayBeOnTrial: Bool {
    directory.exists(newFiles) && directory.exists(InstallScript.notes)
  }

  /// Tells the script that an agent of this release works.
  package func reportReady() throws {
    try directory.write(Array(Version.program.utf8), to: InstallScript.notes + "/ready")
  }

  private func startScript(turn index: UInt64, _ release: MusterRelease) async throws {
    let package = try await ownPackage(of: release)
    try await unpack(package, expecting: release.version)
    let script = directory.upgrade + "/install.sh"
    try directory.write(Array(InstallScript.text.utf8), to: script)
    logger.notice("this node tries muster \(release.version)")
    let format = package.format
    let arguments = [
      directory.upgrade, "\(index)", release.version, format.rawValue, format.prefix,
    ]
    try await LocalMachine.run(
      [
        "systemd-run", "--quiet", "--collect", "--unit", InstallScript.unit,
        "--description", "the upgrade of muster", "--property=Restart=on-abnormal",
      ] + (["sh", script] + arguments).map { escaping($0, ["$": "$$"]) })
  }
}

extension MusterPackage.Format {
  /// The directory below which its files are installed.
  fileprivate var prefix: String { self == .deb ? "/usr" : "/usr/local" }
}
