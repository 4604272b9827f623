import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Deletes the volumes that have been in the trash for long enough. If the disk is short of room,
/// it deletes the oldest ones early, or else raises an alert about the trash. On its first day in
/// the trash, a volume is deleted only to keep pods from being evicted.
struct TrashKeeper: Keeper {
  let condition: ConditionID = "trash"
  let duty = "tidy the directories of the volumes"
  let longestPass = Duration.seconds(3600)
  let directories: VolumeDirectories
  var ages: TrashAges
  var state = State()

  private static let lookInterval = Duration.seconds(10)
  private static let sweepInterval = Duration.seconds(3600)
  /// After a restore, the leader needs this long to take volumes back out of the trash.
  private static let startDelay = Duration.seconds(600)

  /// The parts of a pass. One that fails holds up no other.
  private enum Step: CaseIterable {
    case secure, removeLeftovers, expire, reclaimSpace, warn, saveAges
  }

  /// What lasts from one pass to the next.
  struct State {
    /// From when volumes may be deleted early; nil before the first pass.
    var reclaimsFrom: Instant?
    var isSecured = false
    var nextSweep = Instant.zero
    /// The early deletions that have begun, and are not in the record yet.
    var unrecorded: VolumeDirectories.TrashEntry?
    /// The size of the trash, for as long as it has these entries.
    var measured: (entries: [VolumeDirectories.TrashEntry], size: DiskAmount) = ([], DiskAmount())
  }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let now = pass.clock.now
    if state.reclaimsFrom == nil {
      // What is deleted from now on belongs to no restored cluster.
      let isEmpty = try await directories.trashEntries().isEmpty
      state.reclaimsFrom = isEmpty ? now : now + Self.startDelay
    }
    pass.again(after: Self.lookInterval)
    let sweeps = now >= state.nextSweep
    try await tryAll(Step.allCases) { step in
      switch step {
      case .secure:
        if !state.isSecured { try await directories.secure() }
        state.isSecured = true
      case .removeLeftovers: if sweeps { try await directories.removeLeftovers() }
      case .expire: if sweeps { try await expire(at: now) }
      case .reclaimSpace: if now >= state.reclaimsFrom ?? now { try await reclaimSpace(pass) }
      case .warn:
        guard let disk = try await crowdedDisk(for: .volume)?.disk else { return }
        pass.report(warning(about: disk, on: pass.node))
      case .saveAges: try await ages.save()
      }
    }
    if sweeps { state.nextSweep = now + Self.sweepInterval }
  }

  private mutating func expire(at now: Instant) async throws {
    let entries = try await directories.trashEntries()
    try await ages.count(entries, at: now)
    for entry in entries where directories.isHalfDeleted(entry) || ages.hasExpired(entry) {
      try await directories.delete(entry)
    }
  }

  private mutating func reclaimSpace(_ pass: KeeperPass) async throws {
    // A copy for backups goes first, since it can be made again.
    if try await crowdedDisk(for: .trash) != nil,
      try await PersistentCopies(directories).reclaimSpace()
    {
      return
    }
    while let space = try await crowdedDisk(for: .trash), let oldest = nextToLeave(space) {
      if !directories.isHalfDeleted(oldest) {
        try await recordDeletion(pass)
        state.unrecorded = oldest
      }
      try await directories.delete(oldest)
    }
    try await recordDeletion(pass)
  }

  private func nextToLeave(_ space: DiskBudget) -> VolumeDirectories.TrashEntry? {
    let entries = state.measured.entries.sorted { $0.deleted < $1.deleted }
    return entries.first { directories.isHalfDeleted($0) || !ages.isNew($0) }
      ?? (space.isNearEviction ? entries.first : nil)
  }

  /// It follows the deletion, since a full disk may have no room for the record before.
  private mutating func recordDeletion(_ pass: KeeperPass) async throws {
    guard let entry = state.unrecorded else { return }
    if try await !directories.trashEntries().contains(entry) {
      try await directories.recordEarlyDeletion(of: entry.volume, at: pass.clock.wall)
      pass.logger.notice(
        "the disk is nearly full, so the deleted volume \(entry.volume) left the trash early")
    }
    state.unrecorded = nil
  }

  /// Returns the disk if it lacks the room for a use, and the trash takes more than a margin of
  /// that. A smaller trash is not worth a word, nor the loss of its volumes.
  private mutating func crowdedDisk(for use: DiskBudget.Use) async throws -> DiskBudget? {
    guard try await LocalMachine.status(of: directories.trash) != nil else { return nil }
    let space = try await directories.space()
    guard space.isFull(for: use) else { return nil }
    let entries = try await directories.trashEntries()
    if entries != state.measured.entries {
      state.measured = (entries, try await directories.trashSize())
    }
    let room = space.room(for: use)
    let size = state.measured.size
    let takesBytes = size.bytes > space.margin.bytes
    let takesInodes = size.inodes > space.margin.inodes
    return room.bytes == 0 && takesBytes || room.inodes == 0 && takesInodes ? space : nil
  }

  private func warning(about disk: DiskSpace, on node: String) -> Alert {
    let bytes = 100 - disk.free / max(disk.size / 100, 1)
    let inodes = disk.inodes == 0 ? 0 : 100 - disk.freeInodes / max(disk.inodes / 100, 1)
    let size = state.measured.size
    let text =
      bytes >= inodes
      ? "is \(bytes) % full, and deleted volumes take \(size.bytes >> 20) MiB"
      : "has \(inodes) % of its inodes in use, and deleted volumes take \(size.inodes)"
    return Alert(
      condition, of: node, text: "the disk of the volumes on \(node) \(text) in its trash",
      fix: "to delete them for good, on \(node): rm -r \(shellQuoted(directories.trash))")
  }
}
