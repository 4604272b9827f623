import Components
import Glibc
import Membership
import NodeFiles
import Platform
package import Projections

/// Saves the volumes of this node: a local copy while their pods are paused, and then restic.
package struct VolumeSaver: Sendable {
  /// A copy that has taken too long is tried again after this many seconds, or once it is smaller.
  private static let slowCopyMemory: Int64 = 86_400
  private static let tooSlow = "a copy takes more than \(PodPause.limit.components.seconds) s"

  let folders: VolumeFolders
  let cluster: String
  let repository: @Sendable (String) throws -> ResticRepository
  var pause = PodPause()

  /// - Parameter cluster: the id that the backups get.
  package init(
    _ folders: VolumeFolders, of cluster: String,
    repository: @escaping @Sendable (_ volume: String) throws -> ResticRepository
  ) {
    self.folders = folders
    self.cluster = cluster
    self.repository = repository
  }

  /// A volume that fails holds up no other, unless the target is away.
  package func save(_ volumes: [VolumeToSave]) async -> VolumeJobResult {
    var result = VolumeJobResult()
    let groups: [[VolumeToSave]]
    do { groups = try await self.groups(of: volumes) } catch {
      return VolumeJobResult(problem: "\(error)")
    }
    for group in groups {
      do {
        try await save(group, into: &result)
      } catch {
        let isAway = (error as? Failure)?.exitCode == .unreachable
        let subject = isAway ? "" : "\(shortList(group.map(\.claim))): "
        result.problem = result.problem ?? "\(subject)\(error)"
        if isAway || Task.isCancelled { break }
      }
    }
    return result
  }

  /// Volumes that share a pod are copied in one pause, as are a database's files and its log.
  func groups(of volumes: [VolumeToSave]) async throws -> [[VolumeToSave]] {
    var groups: [(pods: Set<String>, volumes: [VolumeToSave])] = []
    for volume in volumes {
      let pods = try await pause.users(of: volume.name)
      let related = groups.filter { !$0.pods.isDisjoint(with: pods) }
      groups.removeAll { !$0.pods.isDisjoint(with: pods) }
      groups.append((pods.union(related.flatMap(\.pods)), related.flatMap(\.volumes) + [volume]))
    }
    return groups.map(\.volumes)
  }

  private func save(_ group: [VolumeToSave], into result: inout VolumeJobResult) async throws {
    let paths = try group.map { try folders.path(of: $0.name) }
    for volume in group where try await !folders.has(volume.name) {
      throw Failure("its folder is missing")
    }
    // No pod is paused for a target that is away.
    for volume in group {
      try await repository(volume.name).requireSharedFolder()
      try await repository(volume.name).prepare()
    }
    let sizes = try await folders.sizes(of: paths, within: VolumeFolders.limit, needsAll: false)
    var failure: (any Error)?
    do {
      let obstacle = try await saveCopy(of: group, sizes, into: &result)
      if let obstacle { try await saveLive(group, sizes, because: obstacle, into: &result) }
    } catch let error as Failure where error.exitCode == .damaged {
      // Thinning would delete the other volumes' backups that fit this one's last whole backup.
      throw error
    } catch  where (error as? Failure)?.exitCode != .unreachable {
      failure = error
    }
    // Also after a failure, since the target may be full.
    do {
      for volume in group { try await repository(volume.name).thinOut(of: cluster, at: .now) }
    } catch {
      failure = failure ?? Failure("old backups are not deleted: \(error)")
    }
    if let failure { throw failure }
  }

  /// - Returns: why there is no copy; nil once it is saved.
  private func saveCopy(
    of group: [VolumeToSave], _ sizes: [String: Int64], into result: inout VolumeJobResult
  ) async throws -> String? {
    guard group.allSatisfy(\.mayPause) else { return "its claim says so" }
    // A copy of an unknown size could fill the disk.
    guard sizes.count == group.count else { return "du has not measured it" }
    let size = sizes.values.reduce(0, +)
    let mark = "\(folders.directory.resticCache)/slow-\(group[0].name)"
    if let marked = FileStatus(mark)?.seconds,
      let slowSize = Int64(try PathReading.text(of: mark) ?? ""),
      abs(Timestamp.now.milliseconds / 1000 - marked) < Self.slowCopyMemory, size >= slowSize / 2
    {
      return Self.tooSlow
    }
    guard try await folders.room() != 0 else { return "there is no room for a copy" }
    return try await folders.withWorkFolder { work in
      let time = Timestamp.now
      if let obstacle = try await copy(group, of: size, to: work) {
        if obstacle == Self.tooSlow { try folders.directory.write(Array("\(size)".utf8), to: mark) }
        return obstacle
      }
      for volume in group {
        // A write through a mapping need not change a file's time, so restic has to read all.
        let data = SavedData(volume.name, at: time)
        try await repository(volume.name).save(
          [volume.name], in: work, as: data, of: cluster, tags: tags(of: volume, in: group, sizes),
          options: ["--force"])
        result.saved.append(data)
      }
      return nil
    }
  }

  /// - Returns: why there is no copy of one moment; nil if there is.
  func copy(_ group: [VolumeToSave], of size: Int64, to work: String) async throws -> String? {
    func users() async throws -> Set<String> {
      var pods: Set<String> = []
      for volume in group { pods.formUnion(try await pause.users(of: volume.name)) }
      return pods
    }
    // Some file systems share the blocks of a copy, which then needs no room.
    let hasRoom = try await size <= folders.room()
    let cp = ["cp", "--archive", "--one-file-system", "--reflink=\(hasRoom ? "auto" : "always")"]
    let paths = try group.map { try folders.path(of: $0.name) }
    let pods = try await users()
    var isInTime = true
    do {
      try await pause.whilePaused(pods) { time in
        let deadline = Deadline(after: time)
        defer { isInTime = !deadline.hasPassed }
        try await LocalMachine.run(cp + ["--"] + paths + [work], .init(limit: time))
      }
    } catch {
      try Task.checkCancellation()
      return !hasRoom ? "there is no room for a copy" : isInTime ? "\(error)" : Self.tooSlow
    }
    return try await users().isSubset(of: pods) ? nil : "a pod started during the copy"
  }

  private func saveLive(
    _ group: [VolumeToSave], _ sizes: [String: Int64], because obstacle: String,
    into result: inout VolumeJobResult
  ) async throws {
    let time = Timestamp.now
    for volume in group {
      var data = SavedData(volume.name, at: time, .live, reason: obstacle)
      if let dump = volume.dump {
        do {
          try await PodCommand(dump, in: folders.directory).run()
          data.kind = .dumped
        } catch {
          // The files alone are better than nothing.
          result.problem = result.problem ?? "\(volume.claim): \(error)"
        }
      }
      try await repository(volume.name).save(
        [volume.name], in: folders.directory.volumes, as: data, of: cluster,
        tags: tags(of: volume, in: group, sizes), wrapper: Self.withoutLinks(in: volume.name))
      result.saved.append(data)
    }
  }

  /// A pod could swap a folder for a link while restic reads it, and so get the machine's files
  /// into its backup. These words give restic a mount that follows no links.
  private static func withoutLinks(in folder: String) -> [String] {
    guard geteuid() == 0 else { return [] }
    let script = "mount -o bind,nosymfollow \(folder) \(folder) && exec \"$@\""
    return ["unshare", "--mount", "--propagation=slave", "sh", "-c", script, "sh"]
  }

  private func tags(of volume: VolumeToSave, in group: [VolumeToSave], _ sizes: [String: Int64])
    -> [String]
  {
    let size = sizes["\(folders.directory.volumes)/\(volume.name)"]
    let companions = group.filter { $0 != volume }.map { "with=\($0.name)" }
    return ["claim=\(volume.claim)"] + companions + (size.map { ["bytes=\($0)"] } ?? [])
  }
}
