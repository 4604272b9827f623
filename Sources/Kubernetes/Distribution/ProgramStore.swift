// The programs that muster fetched: a directory for each set, with its list. A program gets its
// name there only once it has the digest in the list, so whatever has a name can be run.
// A server has all programs of its set, and a worker only those that it runs.

import Basics
import Glibc
package import Membership
package import NodeKit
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
  /// One file is verified or unpacked while others arrive. Together they fit into the room that
  /// `requireRoom` keeps.
  static let filesAtOnce = 3
  private static let lockInterval = Duration.milliseconds(100)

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

  package func path(of set: ProgramSet) -> String { "\(directory.programs)/\(set.name)" }

  /// Returns the set of a directory, which may have only some of its programs; nil if it has no
  /// list.
  package func set(in path: String) throws -> ProgramSet? {
    try PathReader.text(of: path + "/list").flatMap(ProgramSet.init)
  }

  /// Returns the programs of a set that are not here, sorted.
  /// - Parameter names: those that matter; nil for all.
  package func missing(of set: ProgramSet, among names: Set<String>? = nil) throws -> [String] {
    try set.digests.keys.sorted().filter {
      try names?.contains($0) != false && !PathReader.exists("\(path(of: set))/\($0)")
    }
  }

  /// The set that this node runs, or is going to.
  package var current: ProgramSet? {
    get throws { try directory.managedPrograms.flatMap(set(in:)) }
  }

  /// The sets of which this node has a list.
  var listed: [ProgramSet] {
    get throws {
      try PathReader.names(in: directory.programs).compactMap {
        try set(in: "\(directory.programs)/\($0)")
      }
    }
  }

  /// The sets that are whole.
  package var all: [ProgramSet] {
    get throws { try listed.filter { try missing(of: $0).isEmpty } }
  }

  /// Begins the directory of a set. A list keeps its date, which says when the set has come.
  func writeList(of set: ProgramSet) throws {
    guard try self.set(in: path(of: set)) != set else { return }
    try directory.write(Array(set.description.utf8), to: path(of: set) + "/list")
  }

  /// Returns the addresses that were asked for when a set was downloaded; nil if it was not.
  func request(of set: ProgramSet) throws -> String? {
    try PathReader.text(of: path(of: set) + "/request")
  }

  func note(request: String, of set: ProgramSet) throws {
    try directory.write(Array(request.utf8), to: path(of: set) + "/request")
  }

  // MARK: Between nodes

  /// Returns a part of a program; an empty one at its end.
  package func chunk(of name: String, inSet setName: String, at offset: Int64) throws -> [UInt8] {
    guard let set = try listed.first(where: { $0.name == setName }), set.digests[name] != nil,
      try missing(of: set, among: [name]).isEmpty, offset >= 0
    else { throw Failure("it is still fetching that program itself", .timedOut) }
    return try ChunkedFile.chunk(of: "\(path(of: set))/\(name)", at: offset)
  }

  /// Returns a part of a program from an offset on, as `chunk` does on another node.
  package typealias Reader = @Sendable (_ name: String, _ offset: Int64) async throws -> [UInt8]

  /// Gets what is missing of a set, from the first reader that has it. It continues what an earlier
  /// call has left.
  /// - Parameter names: the programs to get; nil for all.
  package func fetch(
    _ set: ProgramSet, only names: Set<String>? = nil, from readers: [Reader],
    progress: @escaping FetchProgress.Handler
  ) async throws {
    let lock = try lock()
    defer { close(lock) }
    let destination = path(of: set)
    let others = try listed
    try writeList(of: set)
    let wanted = try missing(of: set, among: names)
    let failedReaders = Shared(0)
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      for (place, name) in wanted.enumerated() {
        for other in others where other.digests[name] == set.digests[name] {
          link("\(self.path(of: other))/\(name)", "\(destination)/\(name)")
        }
        if place >= Self.filesAtOnce { try await tasks.next() }
        guard !directory.exists("\(destination)/\(name)") else { continue }
        progress(FetchProgress(name: name, done: place, total: wanted.count, bytes: 0))
        // Not on the event loop of a request, which has to decrypt the next parts meanwhile.
        tasks.addTask(executorPreference: globalConcurrentExecutor) {
          try await fetch(name, of: set, from: readers, skipping: failedReaders) {
            progress(FetchProgress(name: name, done: place, total: wanted.count, bytes: $0))
          }
        }
      }
      for try await _ in tasks {}
    }
  }

  /// Gets one program, unless it is here.
  /// - Parameter failed: how many of the first readers have failed, for any program.
  private func fetch(
    _ name: String, of set: ProgramSet, from readers: [Reader], skipping failed: Shared<Int>,
    progress: (Int64) -> Void
  ) async throws {
    let path = "\(self.path(of: set))/\(name)"
    let part = path + ".part"
    while !directory.exists(path) {
      try requireRoom()
      let place = failed.value
      guard place < readers.count else { throw Failure("no node has \(name)") }
      do {
        let digest = try await ChunkedFile.receive(
          into: part, limit: Self.fileLimit, from: { try await readers[place](name, $0) },
          progress: progress)
        guard digest == set.digests[name] else {
          unlink(part)
          throw Failure("\(name) has another digest than the cluster's log says", .damaged)
        }
        try await LocalMachine.change(part, within: .seconds(3600)) { _ in
          try install(part, as: path)
        }
      } catch  where place + 1 < readers.count && !(error is CancellationError) {
        failed.withLock { $0 = max($0, place + 1) }
      }
    }
  }

  // MARK: Files

  /// Returns a descriptor that keeps other fetches out until it is closed.
  func lock() throws -> Int32 {
    try directory.makeDirectory(directory.programs)
    try requireExecutableDisk()
    let descriptor = open(directory.programs, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw Failure.system("open", directory.programs) }
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
      close(descriptor)
      throw Failure("another command fetches binaries on this machine; wait for it", .timedOut)
    }
    return descriptor
  }

  /// Returns nil if another fetch has the lock.
  func lockIfFree() throws -> Int32? {
    do { return try lock() } catch let failure as Failure where failure.exitCode.mayPass {
      return nil
    }
  }

  /// Waits for the end of another fetch, and takes the lock.
  func lockInTurn() async throws -> Int32 {
    while true {
      if let lock = try lockIfFree() { return lock }
      try await Task.sleep(for: Self.lockInterval)
    }
  }

  /// Whether a command or the agent is fetching programs at this moment.
  package var isFetching: Bool {
    get throws {
      guard let lock = try lockIfFree() else { return true }
      close(lock)
      return false
    }
  }

  /// Waits until nothing else fetches programs.
  /// - Parameter look: is called again and again meanwhile.
  package func waitForOtherFetch(_ look: () throws -> Void) async throws {
    while try isFetching {
      try look()
      try await Task.sleep(for: Self.lockInterval)
    }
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
