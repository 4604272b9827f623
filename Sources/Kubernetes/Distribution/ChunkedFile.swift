import Basics
import Crypto
import Glibc
import Membership
import Platform

/// A large file on its way from one node to another.
enum ChunkedFile {
  /// The most that one request carries.
  static let chunkSize = 4 << 20

  /// Returns a part of a file; a short one at its end.
  static func chunk(of path: String, at offset: Int64) throws -> [UInt8] {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw Failure.system("read", path) }
    defer { close(descriptor) }
    var bytes = [UInt8](repeating: 0, count: chunkSize)
    let count = pread(descriptor, &bytes, bytes.count, off_t(offset))
    guard count >= 0 else { throw Failure.system("read", path) }
    return count == bytes.count ? bytes : Array(bytes[..<count])
  }

  /// Appends to a file what it lacks, until a part is short or the file has reached a limit.
  /// - Returns: the digest of the whole file.
  @discardableResult
  static func receive(
    into path: String, limit: Int64, from read: (Int64) async throws -> [UInt8],
    progress: (Int64) -> Void = { _ in }
  ) async throws -> Basics.Digest? {
    let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw Failure.system("write", path) }
    defer { close(descriptor) }
    let isResumed = FileStatus(descriptor: descriptor)?.size != 0
    var hash = SHA256()
    while let size = FileStatus(descriptor: descriptor)?.size, size < limit {
      let bytes = try await read(size)
      guard FileSystem.write(bytes, to: descriptor) else {
        defer { unlink(path) }
        throw Failure.system("write", path)
      }
      if !isResumed { hash.update(data: bytes) }
      if bytes.count < chunkSize { break }
      progress(size + Int64(bytes.count))
    }
    if isResumed { return try await digestAside(of: path) }
    return Basics.Digest(bytes: Array(hash.finalize()))
  }

  /// Computes the digest on a thread that may wait for the disk.
  static func digestAside(of path: String) async throws -> Basics.Digest? {
    try await LocalMachine.read(path, within: .seconds(3600), digest)
  }

  /// Returns nil if there is no such file.
  static func digest(of path: String) throws -> Basics.Digest? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    if descriptor < 0, errno == ENOENT { return nil }
    guard descriptor >= 0 else { throw Failure.system("read", path) }
    defer { close(descriptor) }
    var hash = SHA256()
    var bytes = [UInt8](repeating: 0, count: 1 << 20)
    while case let count = read(descriptor, &bytes, bytes.count), count != 0 {
      guard count > 0 else { throw Failure.system("read", path) }
      hash.update(data: bytes[..<count])
    }
    return Basics.Digest(bytes: Array(hash.finalize()))
  }
}
