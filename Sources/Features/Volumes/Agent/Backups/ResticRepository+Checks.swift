// Finds out what the target has lost. restic's index goes on listing lost data, so no backup would
// send it again before a repair.

package import Basics
import Membership
import NodeKit
import Platform
import Projections

extension ResticRepository {
  /// What `restic check` has found.
  struct Findings {
    var errors: [String] = []
    var brokenPacks: [String] = []

    /// restic may print an error as a heading, with its reason in the next message.
    var firstError: String? {
      guard let first = errors.first, first.hasSuffix(":") else { return errors.first }
      return errors.count > 1 ? "\(first) \(errors[1])" : String(first.dropLast())
    }

    /// The first error about a file with data, or about the index. Until that is repaired, even a
    /// new backup may lack data.
    var lostFile: String? {
      errors.first {
        $0.hasPrefix("pack ") || $0.firstRange(of: "loading index") != nil
          || $0.hasPrefix("download error")
      }
    }
  }

  private struct CheckSummary: Decodable {
    var count: Int
    var packs: [String]?

    enum CodingKeys: String, CodingKey {
      case count = "num_errors"
      case packs = "broken_packs"
    }
  }

  /// Checks that the target has each file that a backup needs, with its size, and reads some
  /// shares.
  func findDamage(reading shares: [Int]) async throws -> Findings {
    var ways = shares.map { "--read-data-subset=\($0)/\(BackupJobContext.shareCount)" }
    if shares.count == BackupJobContext.shareCount { ways = ["--read-data"] }
    var findings = Findings()
    for way in ways.isEmpty ? ["--with-cache"] : ways {
      let output = try await run(["check", "--no-lock", way], limit: ProgramOptions.longest)
      if output.code == 0 { continue }
      let summary = try output.lines.last { $0.firstRange(of: "num_errors") != nil }.map {
        try JSON.decode(CheckSummary.self, Array($0.utf8))
      }
      let errors = output.resticErrors.map { TypedValue.trimmed($0.prefix(200)) }
      if summary?.count ?? 0 == 0 || errors.isEmpty { try check(output) }
      findings.errors += errors
      findings.brokenPacks += summary?.packs ?? []
    }
    return findings
  }

  /// Reads all data, and repairs the index, so that the next backup sends what is missing.
  /// - Parameter now: the time with which it marks the backups that lack data; nil to leave that
  ///   to the next backup, which then reports the loss.
  /// - Returns: the damage that it has found; nil if there is none.
  package func checkAll(markingAt now: Timestamp?) async throws -> String? {
    guard let earlier = try await listing() else { return "its repository has vanished" }
    let shares = Array(1...BackupJobContext.shareCount)
    var findings = try await findDamage(reading: shares)
    guard !findings.errors.isEmpty else { return nil }
    let backups = try await backups()
    // The check takes no lock, so it misses the files that a round has deleted meanwhile.
    if Set(backups.map(\.id)) != Set(earlier.map(\.id)) {
      findings = try await findDamage(reading: shares)
    }
    guard let error = findings.lostFile ?? findings.firstError else { return nil }
    try await repair(findings)
    let damaged = try await damagedSnapshots()
    if let now { try await mark(damaged, among: backups, at: now) }
    let count = backups.count { damaged.contains($0.shortID) }
    return "\(count) of \(counted(backups.count, "backup")) lacked data (\(error))"
  }

  /// Has the index list only what the target has. It also finds the files that have come back.
  func repair(_ findings: Findings) async throws {
    try await change(["repair", "index"])
    for pack in Set(findings.brokenPacks).sorted() {
      // restic first copies the broken file into its directory.
      try await VolumeDirectories(dataDirectory).withWorkDirectory { work in
        try check(
          try await run(["repair", "packs", "--", pack], in: work, limit: ProgramOptions.longest))
      }
    }
  }

  /// Returns the short ids of the snapshots that lack data, according to a repaired index.
  func damagedSnapshots() async throws -> Set<String> {
    var uncached = self
    uncached.hasCache = false
    let output = try await uncached.run(
      ["repair", "snapshots", "--dry-run"], limit: ProgramOptions.longest, printsText: true)
    try check(output)
    var current = ""
    var damaged: Set<String> = []
    for line in output.lines {
      if line.hasPrefix("snapshot ") {
        current = String(line.trimmingPrefix("snapshot ").prefix(8))
      }
      if line.hasPrefix("would save") || line.hasPrefix("would delete") { damaged.insert(current) }
    }
    return damaged
  }

  /// Tags the backups that lack data, and no others. They stay as they are, since an operator may
  /// bring the lost files back.
  func mark(_ damaged: Set<String>, among backups: [StoredBackup], at now: Timestamp) async throws {
    let changes = Dictionary(
      grouping: backups.filter { damaged.contains($0.shortID) == ($0.damaged == nil) },
      by: \.damaged)
    for (since, backups) in changes {
      let tag = ResticSnapshot.tag(ofDamageAt: since ?? now)
      try await change(["tag", since == nil ? "--add" : "--remove", tag, "--"] + backups.map(\.id))
    }
  }
}
