import Basics
import FoundationEssentials
import Glibc
import Membership
package import NodeKit
import Platform
package import Projections
import Replay

/// One repository of restic at the target: that of a volume, or that of the cluster.
package struct ResticRepository: Sendable {

  /// restic's exit codes.
  enum Code {
    static let someFilesMissing: Int32 = 3
    static let noRepository: Int32 = 10
    static let locked: Int32 = 11
    static let wrongPassword: Int32 = 12
  }

  /// restic itself goes on asking for a quarter of an hour.
  static let answerLimit = Duration.seconds(30)
  static let listLimit = Duration.seconds(60)
  private let program: String
  let target: BackupTarget
  let name: String
  private let variables: [String: String]
  let dataDirectory: DataDirectory
  /// Whether it keeps copies of the repository's index on this machine.
  package var hasCache: Bool = true
  /// The time after which `unlessAway` asks the target.
  var patience = Duration.seconds(60)

  package init(
    _ name: String, with access: TargetAccess, program: String, in dataDirectory: DataDirectory
  )
    throws
  {
    guard let target = BackupTarget(access.target), let password = access.passwords[name] else {
      throw Failure("the request has no password for \(quoted(name))")
    }
    // Without them, restic would ask a cloud's metadata service.
    guard !target.isBucket || !access.credentials.isEmpty else {
      throw Failure("a bucket needs credentials: \(BucketCredentials.form)", .usage)
    }
    self.program = program
    self.target = target
    self.name = name
    self.dataDirectory = dataDirectory
    var variables = access.credentials
    let proxies = ["https_proxy", "http_proxy", "no_proxy"].flatMap { [$0, $0.uppercased()] }
    for name in proxies + ["SSL_CERT_FILE", "SSH_AUTH_SOCK"] {
      variables[name] = ProcessInfo.processInfo.environment[name]
    }
    variables["RESTIC_REPOSITORY"] = target.repository(of: name)
    variables["RESTIC_PASSWORD"] = password
    self.variables = variables
  }

  // MARK: Reading

  /// Returns whether it exists.
  /// - Throws: if the target does not answer, or the key is wrong.
  package func exists() async throws -> Bool {
    let output = try await run(["cat", "config", "--no-lock"], limit: Self.answerLimit)
    if output.code == Code.noRepository { return false }
    try check(output)
    return true
  }

  /// Returns its backups in no order, without drafts; nil if it does not exist.
  func listing() async throws -> [StoredBackup]? {
    try await snapshots()?.compactMap { $0.backup(of: name) }
  }

  /// Returns nil if it does not exist.
  func snapshots() async throws -> [ResticSnapshot]? {
    let output = try await run(["snapshots", "--no-lock"], limit: Self.listLimit)
    if output.code == Code.noRepository { return nil }
    try check(output)
    guard let line = output.lines.last(where: { $0.hasPrefix("[") }),
      let snapshots = try? JSON.decode([ResticSnapshot].self, Array(line.utf8))
    else { throw await unknownAnswer(output, of: "snapshots") }
    return snapshots
  }

  /// Returns the backups of all clusters, in no order.
  package func backups() async throws -> [StoredBackup] { try await listing() ?? [] }

  /// Writes a backup into a directory. It takes no lock, so the target may be full or read-only.
  /// - Parameter only: the one path to restore; nil for all.
  package func restore(_ snapshot: String, only: String? = nil, to directory: String) async throws {
    var words = ["restore", "--no-lock", "--sparse", "--target", directory]
    // Otherwise restic removes them from the files of a backup from another file system.
    words += ["--exclude-xattr", OpenDirectory.aliasPrefix + "*"]
    if let only { words += ["--include", "/" + only] }
    let output = try await run(words + ["--", snapshot], limit: ProgramOptions.longest)
    // Only this machine's disk gives these, so they are no sign of damage at the target.
    let refusals = ["no space left on device", "disk quota exceeded", "read-only file system"]
    if output.code != 0, let refusal = refusals.first(where: output.errors.contains) {
      throw Failure("its disk does not take the data: \(refusal)")
    }
    try check(output)
  }

  // MARK: Writing

  /// Creates it unless it exists.
  package func prepare() async throws {
    guard try await !exists() else { return }
    try await create()
  }

  func create() async throws {
    let output = try await run(["init"], limit: Self.listLimit)
    guard output.errors.firstRange(of: "already contains") == nil else {
      throw Failure(
        "\(target.repository(of: name)) has lost its file config. Bring that "
          + "back, or move the directory aside"
      )
    }
    try check(output)
  }

  /// Runs a command that needs the exclusive lock.
  func change(_ words: [String], limit: Duration = ProgramOptions.longest) async throws {
    try check(try await unlocking { try await run(words, limit: limit) })
  }

  /// Repeats a command after removing the locks that restic itself finds stale: those of a process
  /// of this machine that has ended, and others after half an hour.
  func unlocking(_ command: () async throws -> ProgramOutput) async throws
    -> ProgramOutput
  {
    let first = try await command()
    guard first.code == Code.locked else { return first }
    try check(try await run(["unlock"], limit: Self.listLimit))
    return try await command()
  }

  /// Runs a command of any length. If that takes long, it asks the target once, and ends the
  /// command unless the target answers.
  func unlessAway(_ command: @escaping @Sendable () async throws -> ProgramOutput) async throws
    -> ProgramOutput
  {
    try await withThrowingTaskGroup(of: ProgramOutput?.self) { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask { try await command() }
      tasks.addTask {
        try await Task.sleep(for: patience)
        _ = try await exists()
        return nil
      }
      for try await case let output? in tasks { return output }
      throw CancellationError()
    }
  }

  /// Call this only if the one other machine that has written here is known to be off.
  func removeAllLocks() async throws {
    try check(try await run(["unlock", "--remove-all"], limit: Self.listLimit))
  }

  // MARK: The program

  private var usesSSH: Bool { !target.isBucket && !target.isDirectory }

  func run(
    _ words: [String], in directory: String = "/", limit: Duration, wrapper: [String] = [],
    printsText: Bool = false
  ) async throws -> ProgramOutput {
    var options = printsText ? [] : ["--json", "--quiet"]
    if let lookup = variables[BucketCredentials.bucketLookup] {
      options += ["--option", "s3.bucket-lookup=\(lookup)"]
    }
    options +=
      hasCache ? ["--cleanup-cache", "--cache-dir", dataDirectory.resticCache] : ["--no-cache"]
    if usesSSH {
      guard LocalMachine.find("ssh") != nil else {
        let command = PackageInstaller.current.command(installing: [.ssh])
        throw Failure("ssh is not installed. Run: \(command)")
      }
      options += ["--option", "sftp.args=-oBatchMode=yes -oServerAliveInterval=30"]
    }
    var work = ProgramOptions.bulk(in: directory, limit: limit)
    work.variables = variables
    let output = await LocalMachine.outcome(of: wrapper + [program] + options + words, work)
    try Task.checkCancellation()
    return output
  }

  func unknownAnswer(_ output: ProgramOutput, of command: String) async -> Failure {
    await LocalMachine.unknownAnswer(
      of: "restic \(command)", output.text.isEmpty ? output.errors : output.text,
      versionCommand: [program, "version"])
  }

  func check(_ output: ProgramOutput) throws {
    guard output.code != 0 else { return }
    let shown = escapedForDisplay(target.description)
    if output.ending == .timedOut {
      // restic also prints that it was ended.
      let lines = output.errorLines.filter { $0.firstRange(of: "signal terminated") == nil }
      let retry = lines.first { !$0.hasPrefix("{") }?.split(separator: ": ").last
      let reason = retry.map { " (\(escapedForDisplay(String($0), upTo: 200)))" } ?? ""
      let hint = reason.firstRange(of: "does not exist") == nil ? "" : ". Create the bucket first"
      throw Failure("\(shown) gives no useful answer in time\(reason)\(hint)", .unreachable)
    }
    switch output.code {
    case Code.wrongPassword:
      throw Failure(
        "the backups at \(escapedForDisplay(target.repository(of: name))) are "
          + "encrypted with another key, "
          + "or have lost their directory keys", .identity)
    case Code.locked:
      throw Failure(
        "another restic has locked \(escapedForDisplay(target.repository(of: name))); a stale lock "
          + "ends after half an hour", .timedOut)
    default:
      let first = (output.resticErrors.first ?? output.resticVerdict)?.split(
        whereSeparator: \.isNewline
      ).first
      let reason = first.map { escapedForDisplay(String($0.trimmingPrefix("Fatal: ").prefix(300))) }
      throw Failure("restic: \(connectionProblem(in: output) ?? reason ?? output.summary)")
    }
  }

  /// Returns why ssh has failed, since restic says only that it has; nil if it has not. What ssh
  /// prints before that may be the server's banner.
  private func connectionProblem(in output: ProgramOutput) -> String? {
    let signs = ["unable to start the sftp session", "ssh command exited", "connection lost"]
    guard usesSSH, let sign = signs.first(where: output.errors.contains) else { return nil }
    let prefix = "subprocess ssh: "
    let line = output.errorLines.last { $0.hasPrefix(prefix) }?.trimmingPrefix(prefix)
    let reason = line.map { TypedValue.trimmed($0.trimmingPrefix("ssh: ")) } ?? sign
    return "ssh: \(escapedForDisplay(reason)). See whether root reaches that server with ssh"
  }
}
