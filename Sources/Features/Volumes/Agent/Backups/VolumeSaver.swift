import Basics
import Glibc
import Membership
import NodeKit
import Platform
package import Projections

/// Saves volumes of this node as of one moment: a local copy, and then restic.
package struct VolumeSaver: Sendable {
  /// A volume on its way to the target.
  private struct Part {
    let volume: VolumeToSave
    let path: String
    let backup: VerifiedBackup
    /// Tells whether a restore has replaced the directory meanwhile.
    let inode: UInt64
    let sharesDisk: Bool
    var size: Int64?
  }

  /// The directories of the volumes that are being saved.
  private static let busy = Shared<Set<String>>([])

  let directories: VolumeDirectories
  let cluster: String
  let context: BackupJobContext
  let repository: @Sendable (String) throws -> ResticRepository
  var pause = PodPause()
  private let start = MonotonicClock.now()

  /// - Parameter cluster: the id that the backups get.
  package init(
    _ directories: VolumeDirectories, of cluster: String, _ context: BackupJobContext,
    repository: @escaping @Sendable (_ volume: String) throws -> ResticRepository
  ) {
    self.directories = directories
    self.cluster = cluster
    self.context = context
    self.repository = repository
  }

  /// Keeps pauses shorter than a time, after which the kubelet could restart a pod.
  package mutating func limitPause(to time: Duration) { pause.limit = min(pause.limit, time) }

  private var copies: PersistentCopies { PersistentCopies(directories) }

  /// Returns the leader's time at a monotonic time of this machine.
  private func time(at moment: Instant) -> Timestamp {
    context.time + (moment - start)
  }

  /// Saves one group.
  package func save(_ volumes: [VolumeToSave]) async -> VolumeJobResult {
    var result = VolumeJobResult()
    do {
      try await alone(with: volumes) { try await save(volumes, into: &result) }
    } catch {
      result.problem = "\(error)"
    }
    return result
  }

  /// Waits for other jobs. A new leader may group the volumes in another way than the last one.
  private func alone(with group: [VolumeToSave], _ body: () async throws -> Void) async throws {
    let paths = try group.map { try directories.path(of: $0.name) }
    func take(_ busy: inout Set<String>) -> Bool {
      guard busy.isDisjoint(with: paths) else { return false }
      busy.formUnion(paths)
      return true
    }
    while !Self.busy.withLock({ take(&$0) }) { try await Task.sleep(for: .milliseconds(200)) }
    defer { Self.busy.withLock { $0.subtract(paths) } }
    try await body()
  }

  private func save(_ group: [VolumeToSave], into result: inout VolumeJobResult) async throws {
    // No pod is paused for a target that is away, except once between two checks.
    var parts: [Part] = []
    for volume in group { parts.append(try await part(for: volume)) }
    let sizes = try await directories.sizes(
      of: parts.map(\.path), within: VolumeDirectories.limit, needsAll: false)
    for place in parts.indices { parts[place].size = sizes[parts[place].path] }
    try await VerifiedBackup.thinning(parts.map(\.backup)) {
      let saved = Shared(VolumeJobResult())
      defer {
        result.saved += saved.value.saved
        result.pause += saved.value.pause
      }
      do {
        try await copies.using(group.map(\.name)) { [parts] in
          try await saveCopies(parts, into: saved)
        }
      } catch let obstacle as PausedCopy.Obstacle {
        // All volumes are saved again, since they have to be of one moment.
        let superseded = saved.withLock { exchange(&$0.saved, with: []) }
        try await saveLive(parts, because: obstacle.reason, after: superseded, into: &result)
      }
    }
    // The other files are better than nothing, so this comes last.
    for part in parts {
      guard let place = try await VolumeDirectories.innerFileSystem(of: part.path) else { continue }
      let problem = VolumeDirectories.problem(withFileSystemAt: place)
      throw Failure("\(part.volume.claim) is saved only in part, since \(problem)")
    }
  }

  private func part(for volume: VolumeToSave) async throws -> Part {
    let path = try directories.path(of: volume.name)
    guard let status = try await LocalMachine.status(of: path, followingLinks: true),
      status.kind == .directory
    else {
      throw Failure("the directory of \(volume.claim) is missing")
    }
    let backup = try await VerifiedBackup(in: repository(volume.name), of: cluster, context)
    return Part(
      volume: volume, path: path, backup: backup, inode: status.inode,
      sharesDisk: try await backup.repository.sharesDisk(with: path))
  }

  private func requireSameDirectories(_ parts: [Part]) async throws {
    for part in parts
    where try await LocalMachine.status(of: part.path, followingLinks: true)?.inode != part.inode {
      throw Failure("the directory of \(part.volume.claim) was replaced meanwhile")
    }
  }

  /// A pod may have mounted volumes that the group lacks. They hold no restore back, but it names
  /// them.
  private func labels(for parts: [Part], at time: Timestamp) async throws -> [StoredBackup] {
    let names = Set(parts.map(\.volume.name))
    let mounted = Set(
      try await pause.mounts().values.filter { !$0.isDisjoint(with: names) }.joined())
    return parts.map { part in
      var label = part.backup.label(at: time)
      label.claim = part.volume.claim
      label.size = part.size
      label.shape = context.shapes?[part.volume.name]
      label.companions = names.subtracting([part.volume.name]).sorted()
      label.bystanders = mounted.subtracting(names).sorted()
      return label
    }
  }

  // MARK: Consistent

  private func saveCopies(_ parts: [Part], into saved: Shared<VolumeJobResult>) async throws {
    let names = parts.map(\.volume.name)
    if let live = parts.first(where: { !$0.volume.mayPause }) {
      try await tryAll(names, copies.remove)
      throw PausedCopy.Obstacle(
        reason: "it shares a pod with \(live.volume.claim), whose PVC says so")
    }
    let size = parts.compactMap(\.size).reduce(0, +)
    var copy = PausedCopy(volumes: names, copies: copies, pause: pause)
    for name in names { copy.doubtedShares[name] = context.dueShares(of: name) }
    let taken = try await copy.take(size: size)
    saved.withLock { $0.pause = taken.pause }
    try await requireSameDirectories(parts)
    let labels = try await labels(for: parts, at: time(at: taken.moment))
    for (place, name) in names.enumerated() {
      var content = VerifiedBackup.Content(paths: [name], directory: copies.holder(of: name))
      content.total = taken.totals[place]
      content.verify = { total in
        guard total == taken.totals[place], try await copies.isIntact(name) else {
          throw Failure("its local copy was damaged, and is made anew", .damaged)
        }
      }
      do {
        var data = try await parts[place].backup.save(content, as: labels[place])
        data.sharesDisk = parts[place].sharesDisk
        saved.withLock { [data] in $0.saved.append(data) }
      } catch let error as Failure where error.exitCode == .damaged {
        // The fault may lie in the copy.
        try await copies.remove(name)
        throw error
      }
    }
    copies.noteSaved(names, in: context.order.round)
  }

  // MARK: Live

  /// - Parameter superseded: what this job has saved so far. It may tell of a loss at the target.
  private func saveLive(
    _ parts: [Part], because obstacle: String, after superseded: [SavedData],
    into result: inout VolumeJobResult
  ) async throws {
    let labels = try await labels(for: parts, at: time(at: MonotonicClock.now()))
    var dumped: Set<VolumeToSave.Dump> = []
    for dump in Set(parts.compactMap(\.volume.dump)) {
      do {
        try await PodCommand(dump, in: directories.dataDirectory).run()
        dumped.insert(dump)
      } catch {
        // The files alone are better than nothing.
        result.problem = result.problem ?? "\(error)"
      }
    }
    for (part, var label) in zip(parts, labels) {
      label.kind = part.volume.dump.map(dumped.contains) == true ? .dumped : .live
      var data = try await withContent(of: part) { content in
        content.verify = { _ in try await requireSameDirectories(parts) }
        return try await part.backup.save(content, as: label)
      }
      data.reason = part.volume.mayPause ? obstacle : VolumeToSave.liveByClaim
      data.sharesDisk = part.sharesDisk
      if data.loss.isEmpty { data.loss = superseded.first { $0.name == data.name }?.loss ?? "" }
      result.saved.append(data)
    }
  }

  /// A pod could swap a directory for a link while restic reads it, and so get the machine's files
  /// into its backup. So restic gets a mount that follows no links. The volume itself may be one.
  private func withContent(
    of part: Part, _ body: (inout VerifiedBackup.Content) async throws -> SavedData
  ) async throws -> SavedData {
    let name = part.volume.name
    let script =
      "mkdir -p \(name) && mount -o bind,nosymfollow \(shellQuoted(part.path)) "
      + "\(name) && exec \"$@\""
    var content = VerifiedBackup.Content(
      paths: [name], directory: directories.dataDirectory.volumes)
    let isLink = try await LocalMachine.status(of: part.path)?.kind == .link
    if isLink || geteuid() == 0 {
      content.wrapper = ["unshare", "--mount", "--propagation=slave", "sh", "-c", script, "sh"]
    }
    guard isLink else { return try await body(&content) }
    return try await directories.withWorkDirectory { work in
      content.directory = work
      return try await body(&content)
    }
  }
}
