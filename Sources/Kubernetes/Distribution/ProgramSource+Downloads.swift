// Published files: fetched, verified, and unpacked with tar.

import Basics
import Glibc
import Membership
import NodeKit
import Platform

extension ProgramSource {
  /// Gets one download for each list of candidates, and returns the digests of their programs.
  /// - Parameters:
  ///   - earlier: how many files the progress counts before these.
  ///   - total: how many it counts in all.
  ///   - arrive: gets the digests of each download as soon as it is here.
  func get(
    _ files: [[Download]], after earlier: Int = 0, of total: Int, like original: ProgramSet?,
    to ready: String, _ progress: @escaping FetchProgress.Handler,
    arrive: @escaping @Sendable ([String: Digest]) throws -> Void = { _ in }
  ) async throws -> [String: Digest] {
    let running = Shared<Set<Int>>([])
    return try await withThrowingTaskGroup(of: [String: Digest].self) { tasks in
      var digests: [String: Digest] = [:]
      for (place, candidates) in files.enumerated() {
        if place >= ProgramStore.filesAtOnce, let done = try await tasks.next() {
          digests.merge(done) { $1 }
        }
        running.withLock { _ = $0.insert(place) }
        tasks.addTask {
          defer { running.withLock { _ = $0.remove(place) } }
          let digests = try await get(oneOf: candidates, like: original, to: ready) { file, bytes in
            guard bytes == 0 || running.value.min() == place else { return }
            progress(
              FetchProgress(name: file.name, done: earlier + place, total: total, bytes: bytes))
          }
          try arrive(digests)
          return digests
        }
      }
      for try await done in tasks { digests.merge(done) { $1 } }
      return digests
    }
  }

  /// Gets the first download that the source has, and that has the programs of `original`.
  private func get(
    oneOf candidates: [Download], like original: ProgramSet?, to ready: String,
    progress: (Download, Int64) -> Void
  ) async throws -> [String: Digest] {
    var digests: [String: Digest] = [:]
    for file in candidates {
      let isLast = file == candidates.last
      if !isLast, try await lacks(file.checksum) { continue }
      for name in file.programs { try store.directory.remove("\(ready)/\(name)") }
      let (path, digest) = try await verified(file) { progress(file, $0) }
      try await unpack(file, at: path, to: ready)
      if file.programs == ProgramSet.networkPlugins { try keepPlugins(at: path, digest: digest) }
      for name in file.programs {
        digests[name] =
          file.members.isEmpty ? digest : try await ChunkedFile.digestAside(of: "\(ready)/\(name)")
      }
      // Otherwise the disk would begin to write only once all programs are here.
      for name in file.programs { try await LocalMachine.sync("\(ready)/\(name)") }
      guard let original else {
        if file != candidates[0] {
          warn("the source lacks \(candidates[0].address), so an older version is taken")
        }
        break
      }
      if digests[file.programs[0]] == original.digests[file.programs[0]] { break }
    }
    return digests
  }

  func lacks(_ address: String) async throws -> Bool {
    try await transfer(address).metNoFile
  }

  func content(of address: String) async throws -> String {
    let transfer = try await transfer(address)
    guard transfer.code == 0 else { throw transfer.failure(at: url(address)) }
    return transfer.output
  }

  private func pinnedDigest(of file: Download) -> Digest? {
    isNamed ? nil : pinned.digests[file.address].flatMap { Digest($0) }
  }

  /// Returns the pinned digest of a file, or else the one that is published beside it.
  func expectedDigest(of file: Download) async throws -> Digest {
    if let digest = pinnedDigest(of: file) { return digest }
    guard let digest = file.digest(in: try await content(of: file.checksum)) else {
      throw Failure("\(url(file.checksum)) has no SHA-256 of \(file.name)", .damaged)
    }
    return digest
  }

  /// Returns a file that has its expected digest.
  func verified(_ file: Download, progress: (Int64) -> Void) async throws -> (
    path: String, digest: Digest
  ) {
    progress(0)
    let digest = try await expectedDigest(of: file)
    let path = "\(staging)/\(digest)-\(file.programs[0])"
    var mayBeStale = store.directory.exists(path)
    if mayBeStale, try await ChunkedFile.digestAside(of: path) == digest { return (path, digest) }
    for attempt in 1... {
      try store.requireRoom()
      let before = FileStatus(path)?.size ?? 0
      let transfer = try await download(file.address, to: path, progress)
      let code = transfer.code
      if code == 0, try await ChunkedFile.digestAside(of: path) == digest { break }
      // 33 and 36: the server cannot resume.
      if [0, 33, 36].contains(code) { unlink(path) }
      if code == 0, !mayBeStale { throw mismatch(of: file) }
      let goesOn = [0, 33, 36].contains(code) || FileStatus(path)?.size ?? 0 > before
      guard goesOn, attempt < 10 else { throw transfer.failure(at: url(file.address)) }
      mayBeStale = store.directory.exists(path)
    }
    return (path, digest)
  }

  private func mismatch(of file: Download) -> Failure {
    let (digest, cure) =
      pinnedDigest(of: file) == nil
      ? ("is published beside it", "mend the mirror")
      : ("this release of muster has pinned", "somebody has changed the file, so do not use it")
    return Failure(
      "\(url(file.address)) does not have the SHA-256 that \(digest), and was deleted. Repeat the "
        + "command; if that stays, \(cure)", .damaged)
  }

  private func download(_ address: String, to path: String, _ progress: (Int64) -> Void)
    async throws -> Transfer
  {
    try await withThrowingTaskGroup(of: Transfer?.self) { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask { try await transfer(address, to: path) }
      while true {
        tasks.addTask {
          try await Task.sleep(for: .milliseconds(200))
          return nil
        }
        if let result = try await tasks.next() ?? nil { return result }
        if let size = FileStatus(path)?.size, size > 0 { progress(size) }
      }
    }
  }

  /// Takes only the expected names from an archive, and only as plain files.
  func unpack(_ file: Download, at path: String, to ready: String) async throws {
    guard !file.members.isEmpty else {
      guard chmod(path, 0o700) == 0, link(path, "\(ready)/\(file.programs[0])") == 0 else {
        throw Failure.system("store", file.name)
      }
      return
    }
    let unpacked = path + ".unpacked"
    try store.directory.removeTree(unpacked)
    try store.directory.makeDirectory(unpacked)
    let words = ["tar", "-xzf", path, "-C", unpacked, "--no-same-owner", "--no-recursion"]
    do {
      try await LocalMachine.run(words + file.members, .init(limit: .seconds(3600)))
    } catch let failure as Failure {
      throw Failure("cannot unpack \(file.name): \(failure). Take the official archive", .damaged)
    }
    for (member, name) in zip(file.members, file.programs) {
      guard FileStatus("\(unpacked)/\(member)")?.kind == .file else {
        throw Failure("\(member) in \(file.name) is no file. Take the official archive", .damaged)
      }
      try store.directory.move("\(unpacked)/\(member)", to: "\(ready)/\(name)")
    }
  }
}
