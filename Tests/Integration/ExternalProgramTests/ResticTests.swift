// Backups with the real restic, and a directory as the target.

import Basics
import Foundation
import NodeKit
import Platform
import Projections
import Testing

@testable import Membership
@testable import VolumesFeature

private let restic =
  ProcessInfo.processInfo.environment["RESTIC"]
  ?? "/" + #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
  + "/.build/tools/restic"

@Suite(.serialized, .enabled(if: access(restic, X_OK) == 0, "needs restic"))
final class ResticTests: Sendable {
  private let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
  private let repository: ResticRepository
  private let patience = Shared(Duration.seconds(600))

  /// Makes the volume `pvc-1` with the files `row` and `other`, and its repository.
  init() async throws {
    let target = try #require(BackupTarget(base + "/target"))
    repository = try ResticRepository(
      "pvc-1", with: TargetAccess(target: target, credentials: [:], passwords: ["pvc-1": "x"]),
      program: base + "/restic", in: DataDirectory(base + "/data"))
    try DataDirectory(base).makeDirectory(base + "/data-volumes/pvc-1")
    try await shell(
      """
      echo precious >pvc-1/row; touch pvc-1/other
      mkdir -p ../data ../target/cluster; touch ../target/cluster/config
      """)
    try wrap(#"real "$@""#)
    try await repository.prepare()
  }

  deinit { try? FileManager.default.removeItem(atPath: base) }

  /// Runs a script in the directory of the volumes, where `../restic` opens the repository.
  @discardableResult
  private func shell(_ script: String) async throws -> String {
    var options = ProgramOptions.longTimeout
    options.variables = [
      "RESTIC_REPOSITORY": base + "/target/volumes/pvc-1", "RESTIC_PASSWORD": "x", "HOME": base,
    ]
    return try await LocalMachine.run(
      ["sh", "-ec", "cd \(base)/data-volumes; \(script)"], options)
  }

  /// Puts a script in restic's place. Its `real` obeys the modes of files even as root.
  private func wrap(_ script: String) throws {
    let rights = "-dac_override,-dac_read_search"
    let limiter = geteuid() == 0 ? "setpriv --inh-caps=\(rights) --bounding-set=\(rights)" : ""
    try "#!/bin/bash\nreal() { \(limiter) \(shellQuoted(restic)) \"$@\"; }\n\(script)\n"
      .write(toFile: base + "/restic", atomically: true, encoding: .utf8)
    chmod(base + "/restic", 0o700)
  }

  /// Returns the terms of a later round than all before, in which one backup stays.
  /// - Parameter days: since the last check; nil if the log knows no backup.
  private func terms(checkedBefore days: Int64? = nil) -> BackupJobContext {
    var cluster = Cluster()
    var outcome = RoundOutcome(after: 1, time: .now)
    outcome.saved = [SavedData("pvc-1", at: .now)]
    outcome.saved[0].checked = days.map { Timestamp.now - .seconds(86_400 * $0) }
    cluster.setup.settings = ["backup.to": .init("/b", at: 0), "backup.keep": .init("1", at: 9)]
    if days != nil { cluster.setup.volumes.apply(.backupEnded(outcome), at: 2) }
    return BackupJobContext(
      for: ["pvc-1"], round: MonotonicClock.now().nanoseconds, in: cluster, at: .now)
  }

  @discardableResult
  private func save(_ kind: SavedData.Kind = .live, checkedBefore days: Int64? = nil) async throws
    -> SavedData
  {
    let backup = try await VerifiedBackup(in: repository, of: "c", terms(checkedBefore: days))
    var label = backup.label(at: .now)
    label.kind = kind
    return try await backup.save(
      .init(paths: ["pvc-1"], directory: base + "/data-volumes"), as: label)
  }

  /// Saves the volume as a frequent backup does between two checks.
  @discardableResult
  private func saveUnchecked(expecting total: DirectoryCopy.Total) async throws -> SavedData {
    var context = terms(checkedBefore: 0)
    context.skipsCheck = true
    var impatient = repository
    impatient.patience = patience.value
    let backup = try await VerifiedBackup(in: impatient, of: "c", context)
    var content = VerifiedBackup.Content(paths: ["pvc-1"], directory: base + "/data-volumes")
    content.total = total
    return try await backup.save(content, as: backup.label(at: .now))
  }

  private func thinOut() async throws {
    try await VerifiedBackup.thinning([VerifiedBackup(in: repository, of: "c", terms())]) {}
  }

  /// The number of snapshots at the target, with the drafts.
  private var stored: Int {
    get throws { try PathReader.names(in: base + "/target/volumes/pvc-1/snapshots").count }
  }

  private func restoredRow() async throws -> String {
    let newest = try #require(try await repository.backups().newestFirst(at: .now).first)
    #expect(newest.cluster == "c")
    try await repository.restore(newest.id, to: base + "/restored")
    return try #require(try PathReader.text(of: base + "/restored/pvc-1/row"))
  }

  @Test("A file that cannot be read fails the backup, and a restore takes the one before")
  func unreadable() async throws {
    try await save()
    try await save()
    // A thinning would leave one of the two.
    try await shell("echo newer >pvc-1/row; chmod 0 pvc-1/row")
    var volume = VolumeToSave(name: "pvc-1", claim: "shop/data")
    volume.mayPause = false
    let directories = VolumeDirectories(DataDirectory(base + "/data"))
    let result = await VolumeSaver(directories, of: "c", terms()) { _ in self.repository }.save([
      volume
    ]
    )
    #expect(try stored == 2 && result.saved.isEmpty)
    #expect(result.problem?.contains("row: permission denied") == true, "\(result)")
    #expect(try await restoredRow() == "precious\n")
  }

  @Test("A snapshot that nobody has judged is not restored, and pushes out no backup of 0.4.0")
  func interrupted() async throws {
    try await shell("../restic backup --host c --group-by=host --tag live pvc-1; chmod 0 pvc-1/row")
    try wrap(#"real "$@"; [[ "$*" != *" backup "* ]] || kill -9 $$"#)
    await #expect(throws: Failure.self) { try await self.save() }
    try wrap(#"real "$@""#)
    let backups = try await repository.backups()
    #expect(try stored == 2 && backups.count == 1)
    try await thinOut()
    #expect(try stored == 1)
    #expect(try await restoredRow() == "precious\n")
  }

  @Test("Between two checks, a backup is one run of restic, and builds on the one before")
  func oneRun() async throws {
    try await save(.consistent)
    try await shell("echo newer >pvc-1/row")
    try wrap(#"echo run >>\#(base)/runs; real "$@""#)
    #expect(try await saveUnchecked(expecting: .init(files: 2, bytes: 6)).checked == nil)
    #expect(try PathReader.text(of: base + "/runs") == "run\n")
    #expect(try await restoredRow() == "newer\n")
    #expect(try await shell("../restic snapshots --json").contains(#""files_unmodified":1"#))
  }

  @Test("Such a backup that lacks a file never counts, even if nobody has judged it")
  func oneRunInterrupted() async throws {
    try await save(.consistent)
    try await shell("echo newer >pvc-1/row; chmod 0 pvc-1/other")
    try wrap(#"[[ "$*" == *" backup "* ]] && real "$@"; kill -9 $$"#)
    await #expect(throws: Failure.self) {
      try await self.saveUnchecked(expecting: .init(files: 2, bytes: 6))
    }
    try wrap(#"real "$@""#)
    #expect(try stored == 2)
    #expect(try await restoredRow() == "precious\n")
    try await thinOut()
    #expect(try stored == 1)
  }

  @Test("Such a backup of which the log has no word is deleted after the next one")
  func oneRunUnjudged() async throws {
    try await save(.consistent)
    try await saveUnchecked(expecting: .init(files: 2, bytes: 9))
    #expect(try await repository.backups().count(where: \.skippedDraft) == 1)
    var context = terms(checkedBefore: 0)
    context.retention = BackupRetention("9")
    let next = try await VerifiedBackup(in: repository, of: "c", context)
    try await VerifiedBackup.thinning([next]) {
      _ = try await next.save(
        .init(paths: ["pvc-1"], directory: base + "/data-volumes"), as: next.label(at: .now))
    }
    #expect(try await repository.backups().map(\.skippedDraft) == [false, false])
  }

  @Test(
    "Such a backup checks the target at once if restic meets a loss",
    arguments: ["pvc-1", "pvc-1/index/*"])
  func oneRunAfterLoss(lost: String) async throws {
    try await save(.consistent)
    try await shell("rm -rf ../target/volumes/\(lost)")
    let data = try await saveUnchecked(expecting: .init(files: 2, bytes: 9))
    #expect(data.checked != nil && !data.loss.isEmpty)
    #expect(try await restoredRow() == "precious\n")
  }

  @Test("Such a backup may take long while the target answers, and ends if it does not")
  func oneRunAway() async throws {
    patience.withLock { $0 = .zero }
    let asked = base + "/asked"
    try wrap(
      """
      [[ "$*" != *" backup "* ]] || until [ -e \(asked) ]; do sleep 0.1; done
      real "$@" && touch \(asked)
      """)
    #expect(try await saveUnchecked(expecting: .init(files: 2, bytes: 9)).checked == nil)
    try wrap(#"[[ "$*" != *" backup "* ]] || exec sleep 3600; echo no route >&2; exit 1"#)
    let failure = await #expect(throws: Failure.self) {
      try await self.saveUnchecked(expecting: .init(files: 2, bytes: 9))
    }
    #expect(failure?.description.contains("no route") == true)
  }

  @Test(
    "An answer in an unknown form is named with restic's version",
    arguments: ["snapshots", "backup"])
  func unknownAnswer(command: String) async throws {
    try wrap(#"if [[ "$*" == *" \#(command) "* ]]; then echo '[1]'; else real "$@"; fi"#)
    let failure = await #expect(throws: Failure.self) {
      try await self.save()
      _ = try await self.repository.backups()
    }
    #expect(failure?.description.contains("`restic \(command)` (restic 0.") == true)
  }

  @Test("Only a live backup may lack files that have vanished, and no others")
  func vanished() async throws {
    // No test can delete a file at the right moment, so restic's error gets that reason.
    let edit = "/other/s/permission denied/no such file or directory/"
    try wrap(#"set -o pipefail; { real "$@" 2>&1 >&3 | sed '\#(edit)' >&2; } 3>&1"#)
    try await shell("chmod 0 pvc-1/other")
    try await save()
    await #expect(throws: Failure.self) { try await self.save(.consistent) }
    try await shell("chmod 0 pvc-1/row")
    await #expect(throws: Failure.self) { try await self.save() }
    #expect(try stored == 1)
  }

  /// The one file of the target that has the content of `table`.
  private static let pack = "$(find ../target/volumes/pvc-1/data -type f -size +200k)"

  @Test(
    "After a loss at the target, the next backup says so, and can be restored",
    arguments: [
      ("rm -f \(pack)", 0), ("chmod u+w \(pack); truncate -s 250k \(pack)", 0),
      ("rm -f ../target/volumes/pvc-1/index/*", 0), ("rm -rf ../target/volumes/pvc-1", 0),
      ("chmod u+w \(pack); printf rotten | dd of=\(pack) bs=1 seek=9999 conv=notrunc", 28),
    ] as [(String, Int64)])
  func loss(script: String, days: Int64) async throws {
    try await shell("head -c 300000 /dev/urandom >pvc-1/table")
    try await save()
    try await shell(script)
    #expect(try await !save(checkedBefore: days).loss.isEmpty)
    try await shell("../restic --no-cache dump latest pvc-1/table | cmp - pvc-1/table")
  }

  @Test("A backup whose data is gone is marked, and counts again once the file is back")
  func mended() async throws {
    try await shell("head -c 300000 /dev/urandom >pvc-1/table")
    try await save()
    try await shell("tar -cPf lost.tar --remove-files \(Self.pack); rm pvc-1/table")
    #expect(try await save().loss.hasPrefix("1 older one cannot be restored"))
    try await thinOut()
    #expect(try await repository.backups().count { $0.damaged != nil } == 1)
    try await shell("tar -xPf lost.tar")
    #expect(try await save().loss == "")
    #expect(try await repository.backups().map(\.damaged) == [nil, nil, nil])
  }

  @Test("A full check finds what no share of today has, and the next backup is whole")
  func fullCheck() async throws {
    try await shell("head -c 300000 /dev/urandom >pvc-1/table")
    try await save()
    #expect(try await repository.checkAll(markingAt: nil) == nil)
    try await shell(
      "chmod u+w \(Self.pack); printf rotten | dd of=\(Self.pack) bs=1 seek=9999 conv=notrunc")
    #expect(try await repository.checkAll(markingAt: nil)?.hasPrefix("1 of 1 backup") == true)
    #expect(try await !save(checkedBefore: 0).loss.isEmpty)
    try await shell("../restic --no-cache dump latest pvc-1/table | cmp - pvc-1/table")
  }

  @Test("A full check does not take the files that a round deletes meanwhile for damage")
  func checkBesideRound() async throws {
    try await save()
    try await save()
    let first = try #require(try await repository.backups().first).id
    let error = #"{"message_type":"error","message":"pack 1: does not exist"}"#
    try wrap(
      """
      [[ "$*" == *" check "* && ! -e \(base)/thinned ]] || { real "$@"; exit; }
      real --no-cache forget \(first) >\(base)/thinned
      echo '\(error)' >&2; echo '{"num_errors":1}'; exit 1
      """)
    #expect(try await repository.checkAll(markingAt: .now) == nil)
    #expect(try stored == 1)
  }

  @Test("An SFTP server's banner hides no error, and only ssh's errors get the advice about ssh")
  func sftpErrors() async throws {
    let target = try #require(BackupTarget("sftp:ann@nas.invalid:/backups"))
    let remote = try ResticRepository(
      "pvc-1", with: TargetAccess(target: target, credentials: [:], passwords: ["pvc-1": "x"]),
      program: "", in: DataDirectory(base))
    func message(ssh lines: [String], restic verdict: String) async -> String? {
      let printed =
        lines.map { "subprocess ssh: " + $0 }
        + [#"{"message_type":"exit_error","message":"\#(verdict)"}"#]
      let script = #"printf '%s\n' "$@" >&2; exit 1"#
      let output = await LocalMachine.outcome(
        of: ["sh", "-c", script, "sh"] + printed, .longTimeout)
      return #expect(throws: Failure.self) { try remote.check(output) }?.message
    }
    let full = await message(ssh: ["Welcome"], restic: "sftp: no space left on device")
    #expect(full == "restic: sftp: no space left on device")
    let denied = await message(
      ssh: ["Welcome", "Permission denied"], restic: "unable to start the sftp session")
    #expect(denied?.hasPrefix("restic: ssh: Permission denied. See whether") == true)
  }

  @Test("A backup describes its claim, and tells its group from the pod's other volumes")
  func tags() async throws {
    let backup = try await VerifiedBackup(in: repository, of: "c", terms())
    var label = backup.label(at: .now)
    label.shape = ClaimShape(
      size: "10Gi", storageClass: "kept", accessModes: ["a", "b"], reclaimPolicy: "Retain")
    label.companions = ["pvc-2"]
    label.bystanders = ["pvc-3"]
    _ = try await backup.save(.init(paths: ["pvc-1"], directory: base + "/data-volumes"), as: label)
    let stored = try #require(try await repository.backups().first)
    #expect(stored.shape == label.shape)
    #expect(stored.companions == ["pvc-2"] && stored.bystanders == ["pvc-3"])
  }

  @Test("A backup counts although the target lets no snapshot be deleted")
  func appendOnly() async throws {
    try wrap(#"[[ "$*" != *forget* ]] && real "$@""#)
    try await save()
    #expect(try await restoredRow() == "precious\n")
  }

  @Test("A backup needs no exclusive lock, and builds on the one before")
  func sharedLock() async throws {
    try await save()
    // A backup that is killed leaves its lock.
    try await shell("../restic backup --stdin-from-command -- sh -c 'kill -9 $PPID' || true")
    try await save()
    let backups = try await repository.backups()
    #expect(try stored == 3 && backups.count == 2)
    #expect(try await shell("../restic snapshots --json").contains(#""files_unmodified":2"#))
  }
}
