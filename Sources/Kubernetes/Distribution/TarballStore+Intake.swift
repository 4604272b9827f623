// Takes an operator's archive in. It is stored without compression, which every containerd reads.

import Basics
import Glibc
import Membership
import NodeKit
import Platform

extension TarballStore {
  private static let compressors:
    [(magic: [UInt8], program: String, package: PackageInstaller.Package)] = [
      ([0x1f, 0x8b], "gzip", .gzip), ([0x28, 0xb5, 0x2f, 0xfd], "zstd", .zstd),
      ([0xfd, 0x37, 0x7a, 0x58], "xz", .xz), ([0x42, 0x5a, 0x68], "bzip2", .bzip2),
    ]

  /// Copies what a descriptor has into a temporary file, and unpacks it if it is compressed.
  /// - Returns: the path of that file, which the caller adopts or deletes.
  package func takeIn(from source: Int32) throws -> String {
    try directory.makeDirectory(root)
    let path = "\(root)/incoming-\(getpid())"
    let packed = path + ".packed"
    defer { unlink(packed) }
    try copy(from: source, to: packed)
    let start = try ChunkedFile.chunk(of: packed, at: 0)
    guard let format = Self.compressors.first(where: { start.starts(with: $0.magic) }) else {
      try directory.move(packed, to: path)
      return path
    }
    guard let program = LocalMachine.find(format.program) else {
      let command = PackageInstaller.current.command(installing: [format.package])
      throw Failure("it is compressed with \(format.program). Run: \(command)")
    }
    try expand(packed, with: program, to: path)
    return path
  }

  private func expand(_ packed: String, with program: String, to path: String) throws {
    var ends: [Int32] = [0, 0]
    guard pipe(&ends) == 0 else { throw Failure.system("run", program) }
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    let child = ChildProcess.start(
      program, [program, "-dc", "--", packed], environment: [], output: ends[1])
    close(ends[1])
    let copied = Result { try copy(from: ends[0], to: path) }
    close(ends[0])
    let status = child.map(ChildProcess.wait)
    try copied.get()
    guard status != 0 else { return }
    unlink(path)
    throw Failure("it is cut off or damaged. Copy it again", .damaged)
  }

  private func copy(from source: Int32, to path: String) throws {
    let target = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    guard target >= 0 else { throw Failure.system("write", path) }
    defer { close(target) }
    var size: Int64 = 0
    do {
      while true {
        guard let bytes = FileSystem.read(source, limit: ChunkedFile.chunkSize) else {
          throw Failure.system("read", "it")
        }
        if bytes.isEmpty { return }
        size += Int64(bytes.count)
        guard size <= Tarball.sizeLimit else {
          throw Failure("it has more than 32 GiB. Use a registry for such images", .usage)
        }
        try requireRoom(for: Int64(bytes.count))
        guard FileSystem.write(bytes, to: target) else { throw Failure.system("write", path) }
      }
    } catch {
      unlink(path)
      throw error
    }
  }
}
