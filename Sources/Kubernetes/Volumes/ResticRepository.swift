package import AgentAPI
import FoundationEssentials
import Glibc
import History
package import Membership
package import NodeFiles
import Platform

/// One repository of restic at the target: that of a volume, or that of the cluster.
///
/// restic writes a snapshot even if it could not read all files. So each one begins as a draft,
/// under another host name, and gets its cluster's name only once it is known to be whole.
package struct ResticRepository: Sendable {
  /// A backup, as restic lists it.
  package struct Snapshot: Sendable {
    package var id: String
    package var time: Timestamp
    /// The id of the cluster that took it.
    package var cluster: String
    package var kind: SavedData.Kind
    /// The bytes that its folder took on the disk; nil if that is not known.
    package var size: Int64?
    /// The volumes that share a pod with it, and were saved as of the same moment.
    package var companions: [String]
  }

  private struct Listed: Decodable {
    var id: String
    var time: String
    var hostname: String?
    var tags: [String]?
  }

  private struct Message: Decodable {
    var message: String
  }

  /// restic's exit codes.
  private enum Code {
    static let someFilesMissing: Int32 = 3
    static let noRepository: Int32 = 10
    static let locked: Int32 = 11
    static let wrongPassword: Int32 = 12
  }

  /// restic itself goes on asking for a quarter of an hour.
  private static let answerLimit = Duration.seconds(30)
  private static let listLimit = Duration.seconds(60)
  /// restic reads the whole index for it.
  private static let confirmationLimit = Duration.seconds(3600)
  /// Which backups of one cluster stay.
  static let keepingRule = [
    "--keep-last=24", "--keep-hourly=24", "--keep-daily=7", "--keep-weekly=8",
  ]
  private static let thinningInterval: Int64 = 86_400
  /// Comes before the cluster's id in the host name of a draft.
  private static let draftPrefix = "incomplete-"

  private let program: String
  private let target: BackupTarget
  private let name: String
  private let variables: [String: String]
  private let directory: DataDirectory
  /// Whether it keeps copies of the repository's index on this machine.
  package var hasCache: Bool = true

  package init(
    _ name: String, with access: TargetAccess, program: String, in directory: DataDirectory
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
    self.directory = directory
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

  /// Returns its backups, the newest first.
  package func snapshots() async throws -> [Snapshot] {
    let output = try await run(["snapshots", "--no-lock"], limit: Self.listLimit)
    if output.code == Code.noRepository { return [] }
    try check(output)
    guard let line = output.lines.last(where: { $0.hasPrefix("[") }) else {
      throw Failure("restic gives no list of backups: \(output.summary)")
    }
    let all = try JSON.decode([Listed].self, Array(line.utf8)).compactMap { listed -> Snapshot? in
      guard let time = Timestamp(rfc3339: listed.time) else { return nil }
      let tags = listed.tags ?? []
      return Snapshot(
        id: listed.id, time: time, cluster: listed.hostname ?? "",
        kind: tags.lazy.compactMap(SavedData.Kind.init).first ?? .live,
        size: tags.lazy.compactMap { Int64($0.trimmingPrefix("bytes=")) }.first,
        companions: tags.filter { $0.hasPrefix("with=") }.map { String($0.dropFirst(5)) })
    }
    return all.filter { !$0.cluster.hasPrefix(Self.draftPrefix) }.sorted { $0.time > $1.time }
  }

  /// Writes a backup into a folder. It takes no lock, so the target may be full or read-only.
  /// - Parameter only: the one path to restore; nil for all.
  package func restore(_ snapshot: String, only: String? = nil, to folder: String) async throws {
    var words = ["restore", "--no-lock", "--sparse", "--target", folder]
    if let only { words += ["--include", "/" + only] }
    try check(try await run(words + ["--", snapshot], limit: ProgramOptions.longest))
  }

  // MARK: Writing

  /// Creates it unless it exists.
  package func prepare() async throws {
    guard try await !exists() else { return }
    try check(try await run(["init"], limit: Self.listLimit))
  }

  /// Throws if the target is a folder that lacks the cluster's repository. Then its disk is not
  /// mounted, and a backup would land on this machine's own.
  package func requireSharedFolder() async throws {
    let sign = target.repository(of: SavedData.cluster) + "/config"
    guard target.isFolder, try await !Self.targetHas(sign) else { return }
    throw Failure(
      "\(target) lacks the cluster's backups. Mount the same shared folder there on every node")
  }

  /// Returns whether a path exists in a target that is a folder. A child process looks: unlike a
  /// thread, it can be ended if the share's server is gone for good.
  package static func targetHas(_ path: String) async throws -> Bool {
    let output = await LocalMachine.outcome(of: ["stat", "--format=%i", "--", path], .init())
    if output.code == 0 { return true }
    let absences = [": No such file or directory", ": Not a directory"]
    let complaint = output.errorLines.last { $0.firstRange(of: "stat: ") != nil } ?? ""
    if absences.contains(where: complaint.hasSuffix) { return false }
    let problem =
      output.ending == .timedOut
      ? "\(escapedForDisplay(path)) gives no answer in time" : output.summary
    throw Failure("\(problem). Check that folder's mount and its server", .unreachable)
  }

  /// Saves some paths of a folder as one backup.
  /// - Parameter wrapper: words that come before restic's.
  func save(
    _ paths: [String], in folder: String, as data: SavedData, of cluster: String,
    tags: [String] = [],
    options: [String] = [], wrapper: [String] = []
  ) async throws {
    let time = data.time.rfc3339.dropLast().replacing("T", with: " ")
    // Without groups, restic compares the files with the newest snapshot of any host name.
    let host = Self.draftPrefix + cluster
    let words =
      ["backup", "--host", host, "--group-by=", "--time", String(time), "--one-file-system"]
      + ([data.kind.rawValue] + tags).flatMap { ["--tag", $0] } + options + ["--"] + paths
    let output = try await unlocking {
      try await run(words, in: folder, limit: ProgramOptions.longest, wrapper: wrapper)
    }
    let lacksFiles = output.code == Code.someFilesMissing
    if !lacksFiles { try check(output) }
    let report = try ResticReport(output)
    guard lacksFiles, let defect = report.defect(isLive: data.kind != .consistent) else {
      return try await confirm(report.snapshot, of: cluster)
    }
    var message = "not saved, since a file cannot be read (\(defect)). Check its disk: dmesg"
    // restic alone, or muster 0.4.0, would take the draft for the newest backup.
    do { try await change(["forget", report.snapshot], limit: Self.listLimit) } catch {
      message += ". Its incomplete snapshot is not deleted yet: \(error)"
    }
    throw Failure(message, .damaged)
  }

  /// Makes a draft a backup.
  private func confirm(_ draft: String, of cluster: String) async throws {
    let words = ["rewrite", "--new-host", cluster, draft]
    let output = try await run(words, limit: Self.confirmationLimit)
    try check(output)
    // restic exits with 0 if it cannot load the draft.
    if output.errorLines.contains(where: { $0.hasPrefix("Ignoring ") }) {
      throw Failure("restic cannot read its new snapshot: \(output.summary)")
    }
    // A lock or the target's rights may prevent this. The thinning tries again, and reports that.
    _ = try await run(["forget", draft], limit: Self.answerLimit)
  }

  /// Once a day, deletes the backups that the rule does not keep. Those of other clusters stay, so
  /// a rehearsal or a new cluster never pushes out the backups that an operator still needs.
  func thinOut(of cluster: String, at now: Timestamp) async throws {
    let mark = "\(directory.resticCache)/thinned-\(name)"
    if let last = FileStatus(mark)?.seconds,
      (0..<Self.thinningInterval).contains(now.milliseconds / 1000 - last)
    {
      return
    }
    try await change(["forget", "--host", Self.draftPrefix + cluster, "--unsafe-allow-remove-all"])
    try await change(["forget", "--host", cluster, "--group-by=host"] + Self.keepingRule)
    // Also if nothing was forgotten just now, since failed backups leave data behind.
    try await change(["prune"])
    try directory.write([], to: mark)
  }

  /// Runs a command that needs the exclusive lock.
  private func change(_ words: [String], limit: Duration = ProgramOptions.longest) async throws {
    try check(try await unlocking { try await run(words, limit: limit) })
  }

  /// Repeats a command after removing the locks that restic itself finds stale: those of a process
  /// of this machine that has ended, and others after half an hour.
  private func unlocking(_ command: () async throws -> ProgramOutput) async throws
    -> ProgramOutput
  {
    let first = try await command()
    guard first.code == Code.locked else { return first }
    try check(try await run(["unlock"], limit: Self.listLimit))
    return try await command()
  }

  // MARK: The program

  private var usesSSH: Bool { !target.isBucket && !target.isFolder }

  private func run(
    _ words: [String], in folder: String = "/", limit: Duration, wrapper: [String] = []
  ) async throws -> ProgramOutput {
    var options = ["--json", "--quiet"]
    options +=
      hasCache ? ["--cleanup-cache", "--cache-dir", directory.resticCache] : ["--no-cache"]
    if usesSSH {
      guard LocalMachine.find("ssh") != nil else {
        throw Failure("ssh is not installed. Run: apt-get install openssh-client")
      }
      options += ["--option", "sftp.args=-oBatchMode=yes"]
    }
    var work = ProgramOptions.bulk(in: folder, limit: limit)
    work.variables = variables
    let output = await LocalMachine.outcome(of: wrapper + [program] + options + words, work)
    try Task.checkCancellation()
    return output
  }

  private func check(_ output: ProgramOutput) throws {
    guard output.code != 0 else { return }
    let shown = escapedForDisplay(target.description)
    if output.ending == .timedOut {
      let retry = output.errorLines.first { !$0.hasPrefix("{") }?.split(separator: ": ").last
      let reason = retry.map { " (\(escapedForDisplay(String($0.prefix(200)))))" } ?? ""
      throw Failure("\(shown) gives no useful answer in time\(reason)", .unreachable)
    }
    switch output.code {
    case Code.wrongPassword:
      throw Failure("the backups at \(shown) are encrypted with another key", .identity)
    case Code.locked:
      throw Failure(
        "another restic has locked \(escapedForDisplay(target.repository(of: name))); a stale lock "
          + "ends after half an hour", .timedOut)
    default:
      let message = output.errorLines.last { $0.hasPrefix("{") }.flatMap {
        try? JSON.decode(Message.self, Array($0.utf8))
      }
      let first = message?.message.split(whereSeparator: \.isNewline).first
      let reason = first.map { escapedForDisplay(String($0.trimmingPrefix("Fatal: ").prefix(300))) }
      // ssh says why it has failed, and restic only that it has.
      let ofSSH = output.errorLines.first { $0.hasPrefix("subprocess ssh: ") }?.dropFirst(11)
      let words = ofSSH.map { escapedForDisplay(String($0)) } ?? reason ?? output.summary
      let hint = usesSSH ? ". See whether root reaches that server with ssh" : ""
      throw Failure("restic: \(words)\(hint)")
    }
  }
}
