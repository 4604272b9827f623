package import Basics
import Glibc
package import Membership
package import NodeKit
import Platform

/// The `Tarball`s on one node, each under its digest. What has that name is whole.
package struct TarballStore: Sendable {
  /// Returns a part of a tarball from an offset on, as `chunk` does on another node.
  package typealias Reader = @Sendable (_ offset: Int64) async throws -> [UInt8]

  let directory: DataDirectory

  package init(_ directory: DataDirectory) { self.directory = directory }

  var root: String { directory.path + "/images/cluster" }

  package func path(of digest: Digest) -> String { "\(root)/\(digest)" }

  package func has(_ tarball: Tarball) -> Bool { directory.exists(path(of: tarball.digest)) }

  /// The files that it has, also those that are not whole.
  package var files: [String] {
    get throws { try PathReader.names(in: root).map { "\(root)/\($0)" } }
  }

  /// Throws unless the disk can take so many more bytes.
  package func requireRoom(for bytes: Int64) throws {
    guard try PathReader.exists(directory.path) else { return }
    let space = try LocalMachine.space(at: directory.path)
    let reserve = try directory.diskReserve().bytes(ofDisk: space.size)
    let spare = Int64(space.free - reserve)
    guard spare < bytes else { return }
    throw Failure(
      "the disk of \(directory.path) lacks \((bytes - spare) >> 20 + 1) MiB: with less than "
        + "\(reserve >> 20) MiB free, the kubelet would evict pods. Make room there", .refused)
  }

  /// Returns what a file would be in the store.
  package func describe(_ file: String, for architectures: [String]) throws -> Tarball {
    guard let digest = try ChunkedFile.digest(of: file), let size = FileStatus(file)?.size else {
      throw Failure.system("read", file)
    }
    return Tarball(digest: digest, size: size, architectures: architectures)
  }

  /// Moves a file into the store.
  package func adopt(_ file: String, for architectures: [String]) throws -> Tarball {
    let tarball = try describe(file, for: architectures)
    try keep(file, as: tarball.digest)
    return tarball
  }

  func keep(_ file: String, as digest: Digest) throws {
    let descriptor = open(file, O_RDONLY | O_NOFOLLOW | O_CLOEXEC)
    guard descriptor >= 0 else { throw Failure.system("open", file) }
    defer { close(descriptor) }
    guard fchmod(descriptor, 0o600) == 0, fsync(descriptor) == 0 else {
      throw Failure.system("store", file)
    }
    try directory.move(file, to: path(of: digest))
  }

  // MARK: Between nodes

  /// Returns a part of a tarball; a short one at its end.
  package func chunk(of digest: Digest, at offset: Int64) throws -> [UInt8] {
    guard directory.exists(path(of: digest)) else { throw Failure("it lacks it", .timedOut) }
    return try ChunkedFile.chunk(of: path(of: digest), at: offset)
  }

  /// Gets a tarball from the first reader that has it. It continues what an earlier call has left.
  package func fetch(_ tarball: Tarball, from readers: [Reader]) async throws {
    guard !has(tarball) else { return }
    try directory.makeDirectory(root)
    let part = path(of: tarball.digest) + ".part"
    let lock = open(root, O_RDONLY | O_CLOEXEC)
    guard lock >= 0 else { throw Failure.system("open", root) }
    defer { close(lock) }
    while flock(lock, LOCK_EX | LOCK_NB) != 0 { try await Task.sleep(for: .milliseconds(200)) }
    var reasons: [String] = []
    for read in readers where !has(tarball) {
      try requireRoom(for: tarball.size - (FileStatus(part)?.size ?? 0))
      do {
        let digest = try await ChunkedFile.receive(into: part, limit: tarball.size, from: read)
        guard digest == tarball.digest else {
          unlink(part)
          throw Failure("its copy is damaged")
        }
        try keep(part, as: tarball.digest)
      } catch  where !Task.isCancelled {
        reasons.append("\(error)")
      }
    }
    guard !has(tarball) else { return }
    let why = reasons.isEmpty ? "" : " (\(Set(reasons).sorted().joined(separator: "; ")))"
    throw Failure("no server hands out the archive\(why)")
  }
}
