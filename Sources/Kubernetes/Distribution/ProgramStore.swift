// The programs that muster fetched: a folder for each set, with its list. A program gets its name
// there only once it has the digest in the list, so whatever has a name can be run.

import Glibc
package import Membership
package import NodeFiles
import Platform

/// How far a fetch is.
package struct FetchProgress: Sendable {
  package var name: String
  /// The number of files before this one, and of all.
  package var done: Int
  package var total: Int
  package var bytes: Int64

  package typealias Handler = @Sendable (FetchProgress) -> Void

  package var line: String { "get \(name) (\(done + 1) of \(total))" }
  package var bar: String {
    let filled = 20 * done / total
    return "[" + String(repeating: "#", count: filled) + String(repeating: "-", count: 20 - filled)
      + "] \(name), \(bytes >> 20) MiB"
  }
}

/// The sets of programs on one node.
package struct ProgramStore: Sendable {
  let directory: DataDirectory
  static let fileLimit: Int64 = 1 << 30

  package init(_ directory: DataDirectory) { self.directory = directory }

  /// This machine's processor, as Go names it.
  package static var architecture: String {
    #if arch(x86_64)
      "amd64"
    #elseif arch(arm64)
      "arm64"
    #else
      "other"
    #endif
  }

  package func folder(of set: ProgramSet) -> String { "\(directory.programs)/\(set.name)" }

  /// Returns the set in a folder; nil if it has none, or only a part.
  package func set(in folder: String) -> ProgramSet? {
    ProgramSet(FileSystem.text(of: folder + "/list")).flatMap { set in
      set.digests.keys.allSatisfy { directory.exists("\(folder)/\($0)") } ? set : nil
    }
  }

  /// The set that this node runs, or is going to.
  package var current: ProgramSet? { directory.managedPrograms.flatMap(set(in:)) }

  package var all: [ProgramSet] {
    FileSystem.names(in: directory.programs).compactMap { set(in: "\(directory.programs)/\($0)") }
  }

  /// Returns the addresses that were asked for when a set was downloaded; empty if it was not.
  func request(of set: ProgramSet) -> String { FileSystem.text(of: folder(of: set) + "/request") }

  func note(request: String, of set: ProgramSet) throws {
    try directory.write(Array(request.utf8), to: folder(of: set) + "/request")
  }

  // MARK: Between nodes

  /// Returns a part of a program; an empty one at its end.
  package func chunk(of name: String, inSet setName: String, at offset: Int64) throws -> [UInt8] {
    guard let set = all.first(where: { $0.name == setName }), set.digests[name] != nil, offset >= 0
    else { throw Failure("it lacks that program", .timedOut) }
    return try ChunkedFile.chunk(of: "\(folder(of: set))/\(name)", at: offset)
  }

  /// Returns a part of a program from an offset on, as `chunk` does on another node.
  package typealias Reader = @Sendable (_ name: String, _ offset: Int64) async throws -> [UInt8]

  /// Gets what is missing of a set, from the first reader that has it. It continues what an earlier
  /// call has left.
  package func fetch(_ set: ProgramSet, from readers: [Reader], progress: FetchProgress.Handler)
    async throws
  {
    let lock = try lock()
    defer { close(lock) }
    let (folder, others) = (folder(of: set), all)
    try directory.write(Array(set.description.utf8), to: folder + "/list")
    var readers = readers[...]
    for (place, (name, digest)) in set.digests.sorted(by: { $0.key < $1.key }).enumerated() {
      let path = "\(folder)/\(name)"
      if let other = others.first(where: { $0.digests[name] == digest }) {
        link("\(self.folder(of: other))/\(name)", path)
      }
      while !directory.exists(path) {
        try requireRoom()
        do {
          guard let read = readers.first else { throw Failure("no node has \(name)") }
          try await ChunkedFile.receive(into: path + ".part", limit: Self.fileLimit) {
            try await read(name, $0)
          } progress: {
            progress(FetchProgress(name: name, done: place, total: set.digests.count, bytes: $0))
          }
          guard try await ChunkedFile.digestAside(of: path + ".part") == digest else {
            unlink(path + ".part")
            throw Failure("\(name) has another digest than the cluster's log says", .damaged)
          }
          try install(path + ".part", as: path)
        } catch  where readers.count > 1 && !(error is CancellationError) {
          readers.removeFirst()
        }
      }
    }
  }

  // MARK: Files

  /// Returns a descriptor that keeps other fetches out until it is closed.
  func lock() throws -> Int32 {
    try directory.makeFolder(directory.programs)
    try requireExecutableDisk()
    let descriptor = open(directory.programs, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw Failure.system("open", directory.programs) }
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
      close(descriptor)
      throw Failure("another command fetches programs on this machine; wait for it", .timedOut)
    }
    return descriptor
  }

  private func requireExecutableDisk() throws {
    // ST_NOEXEC of statvfs(3).
    let noExec: UInt = 8
    var status = statvfs()
    guard statvfs(directory.programs, &status) == 0, status.f_flag & noExec != 0 else { return }
    throw Failure(
      "Kubernetes cannot run from \(directory.programs), since its disk is mounted with noexec. "
        + "Take that option out of /etc/fstab, and run: mount -o remount,exec "
        + "\"$(findmnt -no TARGET -T \(shellQuoted(directory.programs)))\"", .refused)
  }

  /// The datastore may be on the same disk, and must not be the one to fill it.
  func requireRoom() throws {
    guard let free = DiskSpace(at: directory.programs)?.free, free < 384 << 20 else { return }
    throw Failure(
      "the disk of \(directory.programs) has \(free >> 20) MiB free. Make room for 1 GiB, and "
        + "repeat the command; it keeps what it has")
  }

  /// Makes a file a durable program.
  func install(_ file: String, as path: String) throws {
    let descriptor = open(file, O_RDONLY | O_NOFOLLOW | O_CLOEXEC)
    guard descriptor >= 0 else { throw Failure.system("open", file) }
    defer { close(descriptor) }
    guard fchmod(descriptor, 0o755) == 0, fsync(descriptor) == 0 else {
      throw Failure.system("store", path)
    }
    try directory.move(file, to: path)
  }
}
