import Basics
import Membership
import Platform
import Projections

/// Takes one backup into a repository, and proves that it can be restored.
///
/// restic writes a snapshot even if it could not read all files, or if the target has lost data on
/// which it builds. So each one begins as a draft, under another host name, and gets its cluster's
/// name only once it is known to be whole.
///
/// That takes five runs of restic. Between two checks of the target, a local copy is saved in one
/// run: a tag says what the copy has, so the snapshot itself shows whether it lacks a file. It does
/// not show whether the copy was intact, so the newest such snapshot counts only if the log has it.
struct VerifiedBackup {
  /// What restic reads.
  struct Content {
    var paths: [String]
    var directory: String
    var options: [String] = []
    /// Words that come before restic's.
    var wrapper: [String] = []
    /// What it has; nil if programs may change that.
    var total: DirectoryCopy.Total?
    /// Throws if a draft with these files must not count.
    var verify: (DirectoryCopy.Total) async throws -> Void = { _ in }
  }

  /// restic reads the whole index for it.
  private static let confirmationLimit = Duration.seconds(3600)

  let repository: ResticRepository
  private let cluster: String
  private let context: BackupJobContext
  /// What the repository had before; nil while nothing has asked the target.
  private var listed: [StoredBackup]?

  /// Creates the repository if necessary.
  init(in repository: ResticRepository, of cluster: String, _ context: BackupJobContext)
    async throws
  {
    self.repository = repository
    self.cluster = cluster
    self.context = context
    try await repository.requireSharedDirectory()
    if context.skipsCheck != true { try await open() }
  }

  private mutating func open() async throws {
    let found = try await repository.listing()
    if found == nil {
      try await repository.create()
    } else if context.abandoned.contains(name) {
      try await repository.removeAllLocks()
    }
    listed = found ?? []
  }

  private var earlier: [StoredBackup] { listed ?? [] }
  private var name: String { repository.name }
  private var now: Timestamp { context.time }

  /// Returns the description of a new backup, for the caller to complete.
  func label(at time: Timestamp) -> StoredBackup {
    var label = StoredBackup("", of: name, by: cluster, at: time)
    label.order = context.order
    return label
  }

  func save(_ content: Content, as label: StoredBackup) async throws -> SavedData {
    guard listed == nil else { return try await saveAndCheck(content, as: label) }
    let report = try await saveInOneRun(content, as: label)
    if let report, report.loss == nil { return SavedData(name, at: label.time, label.kind) }
    var opened = self
    try await opened.open()
    var data = try await opened.saveAndCheck(content, as: label)
    // The first run may have sent all that was lost, and then the check finds nothing.
    if data.loss.isEmpty { data.loss = report?.loss ?? "" }
    return data
  }

  /// - Returns: nil if that cannot be done.
  private func saveInOneRun(_ content: Content, as label: StoredBackup) async throws
    -> ResticReport?
  {
    guard let total = content.total else { return nil }
    let report: ResticReport
    do {
      report = try await write(
        content, as: label, ["--host", cluster, "--tag", ResticSnapshot.tag(expecting: total)])
    } catch let error as Failure
      where ![.unreachable, .timedOut, .damaged].contains(error.exitCode)
    {
      // The backup with a check repairs the cause, or reports it.
      return nil
    }
    try await verify(content, report)
    return report
  }

  private func verify(_ content: Content, _ report: ResticReport) async throws {
    do { try await content.verify(report.total) } catch {
      throw await discard(report, because: "\(error)")
    }
  }

  private func saveAndCheck(_ content: Content, as label: StoredBackup) async throws -> SavedData {
    var draft: Result<ResticReport, any Error>
    do { draft = .success(try await writeDraft(content, as: label, isWhole: false)) } catch
      where ![.unreachable, .timedOut].contains((error as? Failure)?.exitCode)
    {
      // A damaged index may be the cause.
      draft = .failure(error)
    }
    let findings = try await repository.findDamage(reading: context.dueShares(of: name))
    let damaged =
      findings.errors.isEmpty
      ? []
      : try await repair(findings, &draft) {
        try await writeDraft(content, as: label, isWhole: true)
      }
    try await repository.mark(damaged, among: earlier, at: now)
    let report = try draft.get()
    try await verify(content, report)
    try await confirm(report.snapshot)
    var data = SavedData(name, at: label.time, label.kind)
    data.checked = label.time
    data.loss =
      context.loss(in: name, having: earlier) ?? loss(findings, damaged) ?? report.loss ?? ""
    return data
  }

  /// Leaves a draft that lacks nothing.
  /// - Returns: the short ids of the snapshots that still lack data.
  private func repair(
    _ findings: ResticRepository.Findings, _ draft: inout Result<ResticReport, any Error>,
    writeAgain: () async throws -> ResticReport
  ) async throws -> Set<String> {
    try await repository.repair(findings)
    var damaged = try await repository.damagedSnapshots()
    var isWhole: Bool {
      if case .success(let report) = draft {
        !damaged.contains(where: report.snapshot.hasPrefix)
      } else {
        false
      }
    }
    if !isWhole {
      draft = .success(try await writeAgain())
      damaged = try await repository.damagedSnapshots()
    }
    let left = try await repository.findDamage(reading: context.dueShares(of: name))
    guard isWhole, left.lostFile == nil, left.brokenPacks.isEmpty else {
      let error = escapedForDisplay(left.lostFile ?? findings.firstError ?? "")
      throw try await discard(
        draft.get(),
        because: "the target is damaged, also after a repair (\(error)). Check its disk")
    }
    return damaged
  }

  /// Returns nil if all that was found was known before.
  private func loss(_ findings: ResticRepository.Findings, _ damaged: Set<String>) -> String? {
    let count = earlier.count { $0.damaged == nil && damaged.contains($0.shortID) }
    // The errors may concern backups that are marked, and whose files have just come back.
    let isNews = count > 0 || damaged.isEmpty && earlier.allSatisfy { $0.damaged == nil }
    guard let error = findings.lostFile ?? (isNews ? findings.firstError : nil) else { return nil }
    return count == 0 ? error : "\(counted(count, "older one")) cannot be restored (\(error))"
  }

  /// - Parameter isWhole: whether restic reads all files, and not only those that have changed.
  private func writeDraft(_ content: Content, as label: StoredBackup, isWhole: Bool) async throws
    -> ResticReport
  {
    let parent = earlier.filter { $0.cluster == cluster && $0.damaged == nil }.newestFirst(at: now)
      .first
    let base = (isWhole ? nil : parent).map { ["--parent", $0.id] } ?? ["--force"]
    return try await write(
      content, as: label, ["--host", ResticSnapshot.draftPrefix + cluster] + base)
  }

  private func write(_ content: Content, as label: StoredBackup, _ options: [String]) async throws
    -> ResticReport
  {
    let time = label.time.rfc3339.dropLast().replacing("T", with: " ")
    var words = ["backup"] + options + ["--time", String(time), "--one-file-system"]
    words += try ResticSnapshot.tags(of: label).flatMap { ["--tag", $0] }
    words += content.options + ["--"] + content.paths
    let command: @Sendable () async throws -> ProgramOutput = {
      [repository, words, directory = content.directory, wrapper = content.wrapper] in
      try await repository.unlocking {
        try await repository.run(
          words, in: directory, limit: ProgramOptions.longest, wrapper: wrapper)
      }
    }
    let output = try await listed == nil ? repository.unlessAway(command) : command()
    let lacksFiles = output.code == ResticRepository.Code.someFilesMissing
    if !lacksFiles { try repository.check(output) }
    guard let report = ResticReport(output) else {
      throw await repository.unknownAnswer(output, of: "backup")
    }
    guard lacksFiles, let defect = report.defect(isLive: label.kind != .consistent) else {
      return report
    }
    let advice = defect.hasSuffix("name too long") ? "Shorten its path" : "Check its disk: dmesg"
    throw await discard(report, because: "a file cannot be read (\(defect)). \(advice)")
  }

  /// Deletes a snapshot that is not whole, and returns the error for it.
  private func discard(_ report: ResticReport, because reason: String) async -> Failure {
    var message = reason
    // restic alone would take it for the newest backup.
    do {
      try await repository.change(["forget", report.snapshot], limit: ResticRepository.listLimit)
    } catch {
      message += ". Its incomplete snapshot is not deleted yet: \(error)"
    }
    return Failure(message, .damaged)
  }

  /// Makes a draft a backup.
  private func confirm(_ draft: String) async throws {
    let output = try await repository.run(
      ["rewrite", "--new-host", cluster, draft], limit: Self.confirmationLimit)
    try repository.check(output)
    // restic exits with 0 if it cannot load the draft.
    if output.errorLines.contains(where: { $0.hasPrefix("Ignoring ") }) {
      throw Failure("restic cannot read its new snapshot: \(output.summary)")
    }
    // A lock or the target's rights may prevent this. The thinning tries again, and reports that.
    _ = try await repository.run(["forget", draft], limit: ResticRepository.answerLimit)
  }

  // MARK: Thinning

  /// Runs `save`, and then deletes the backups that the rule does not keep, if that is due.
  static func thinning(_ group: [Self], after save: () async throws -> Void) async throws {
    var failure: (any Error)?
    do { try await save() } catch
      where ![.unreachable, .damaged].contains((error as? Failure)?.exitCode)
    {
      // The target may be full.
      failure = error
    }
    do { try await thinOut(group, hasFailed: failure != nil) } catch {
      failure = failure ?? Failure("old backups are not deleted: \(error)")
    }
    if let failure { throw failure }
  }

  /// The backups of other clusters stay, so a new cluster never pushes out those that are needed.
  private static func thinOut(_ group: [Self], hasFailed: Bool) async throws {
    guard let first = group.first, first.context.retention != nil,
      hasFailed || group.contains(where: { !$0.earlier.isEmpty })
    else { return }
    var all: [String: [StoredBackup]] = [:]
    for member in group { all[member.name] = member.earlier }
    let hasMany = first.surplus(among: all).values.contains {
      $0.count >= BackupJobContext.surplusLimit
    }
    guard first.context.isThinningDue || hasMany else { return }
    var incomplete: [String: [String]] = [:]
    for member in group {
      let snapshots = try await member.repository.snapshots() ?? []
      // It would count once it is not the newest.
      let unjudged = member.context.unjudged(
        among: member.earlier.filter { $0.cluster == member.cluster })?.id
      all[member.name] = snapshots.filter { $0.id != unjudged }
        .compactMap { $0.backup(of: member.name) }
      incomplete[member.name] = snapshots.filter {
        $0.isIncomplete && $0.hostname == member.cluster || $0.id == unjudged && !hasFailed
      }.map(\.id)
    }
    let surplus = first.surplus(among: all)
    for member in group {
      let ids = (surplus[member.name] ?? []).map(\.id) + (incomplete[member.name] ?? [])
      try await member.delete(ids, of: all[member.name] ?? [])
    }
  }

  private func surplus(among all: [String: [StoredBackup]]) -> [String: [StoredBackup]] {
    context.surplus(
      among: all.mapValues { $0.filter { $0.cluster == cluster || $0.damaged != nil } })
  }

  private func delete(_ surplus: [String], of all: [StoredBackup]) async throws {
    try await repository.change([
      "forget", "--host", ResticSnapshot.draftPrefix + cluster, "--unsafe-allow-remove-all",
    ])
    // A command's length has a limit.
    for start in stride(from: 0, to: surplus.count, by: 1000) {
      try await repository.change(["forget", "--"] + surplus[start...].prefix(1000))
    }
    // restic refuses that while a snapshot lacks data.
    guard all.allSatisfy({ $0.damaged == nil || surplus.contains($0.id) }) else { return }
    // Also if nothing was forgotten just now, since failed backups leave data behind.
    try await repository.change(["prune"])
  }
}
