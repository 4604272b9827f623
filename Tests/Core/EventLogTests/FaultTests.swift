import EventLog
import Foundation
import Raft
import Synchronization
import TestSupport
import Testing

/// Failing disks and dying processes.
@Suite struct FaultTests {
  let directory: ScratchDirectory

  init() throws { directory = try ScratchDirectory() }

  @Test("After a full map all writes fail until resume, and nothing is lost")
  func mapFull() async throws {
    let log = try newLog(directory, mapSize: 1 << 20)
    _ = await log.write(entries(1...10), hardState: HardState(term: 1, vote: 1, commit: 5))
    let before = log.tip
    let fault = await log.write(entries(11...200, size: 8192)).error
    #expect(fault?.kind == .diskFull)
    #expect(await log.write(entries(11...11)).error?.kind == .diskFull)
    #expect(await log.write(entries(12...12)).error?.kind == .diskFull)
    #expect(log.tip == before)
    #expect(log.failure == nil)
    #expect(try log.allEntries() == entries(1...10))
    #expect(!FileManager.default.fileExists(atPath: directory.log + "/ballast"))
    log.resume()
    #expect(await log.write(entries(11...12, term: 2)).error == nil)
    #expect(log.lastIndex == 12)
    #expect(try log.verify().damage == nil)
    log.close()
    let again = try EventLog.open(directory: directory.log, mode: .readWrite)
    #expect(again.lastIndex == 12)
  }

  /// Mounts a small file system; returns false if this machine does not allow it.
  private static func mountTmpfs(_ path: String, _ size: String) -> Bool {
    mount("tmpfs", path, "tmpfs", 0, "size=\(size)") == 0
  }

  @Test("On a full disk writes fail and reads work, and with free space the log goes on")
  func diskFull() async throws {
    let disk = directory.path + "/disk"
    try FileManager.default.createDirectory(atPath: disk, withIntermediateDirectories: true)
    guard Self.mountTmpfs(disk, "24m") else {
      try Test.cancel("no permission to mount a tmpfs here")
    }
    defer { umount2(disk, Int32(MNT_DETACH)) }
    try EventLog.create(directory: disk + "/log", identity: identity)
    var log = try EventLog.open(directory: disk + "/log", mode: .readWrite)
    _ = await log.write(entries(1...100))
    let filler = disk + "/filler"
    #expect(FileManager.default.createFile(atPath: filler, contents: nil))
    let file = try FileHandle(forWritingTo: URL(fileURLWithPath: filler))
    while (try? file.write(contentsOf: Data(count: 4096))) != nil {}
    var fault: LogError?
    while fault == nil {
      let next = log.lastIndex + 1
      fault = await log.write(entries(next...next + 9, size: 60000)).error
    }
    #expect(fault?.kind == .diskFull)
    #expect(fault?.isBadData == false)
    let last = log.lastIndex
    #expect(try log.verify().damage == nil)
    try file.truncate(atOffset: 0)
    log.resume()
    #expect(await log.write(entries(last + 1...last + 10, size: 60000)).error == nil)
    #expect(log.failure == nil)
    log.close()
    // Opening on a full disk throws an error instead of ending the process by a signal.
    while (try? file.write(contentsOf: Data(count: 4096))) != nil {}
    for name in ["ballast", "lock.mdb"] {
      try? FileManager.default.removeItem(atPath: "\(disk)/log/\(name)")
    }
    while (try? file.write(contentsOf: Data(count: 4096))) != nil {}
    let error = #expect(throws: LogError.self) {
      _ = try EventLog.open(directory: disk + "/log", mode: .readWrite)
    }
    #expect(error?.kind == .diskFull)
    try file.truncate(atOffset: 0)
    log = try EventLog.open(directory: disk + "/log", mode: .readWrite)
    #expect(log.lastIndex == last + 10)
    #expect(try log.verify().damage == nil)
    log.close()
  }

  @Test("On a read-only mount a log can be read, but not opened for writing")
  func readOnlyMount() async throws {
    let disk = directory.path + "/disk"
    try FileManager.default.createDirectory(atPath: disk, withIntermediateDirectories: true)
    guard Self.mountTmpfs(disk, "24m") else {
      try Test.cancel("no permission to mount a tmpfs here")
    }
    defer { umount2(disk, Int32(MNT_DETACH)) }
    try EventLog.create(directory: disk + "/log", identity: identity)
    do {
      let log = try EventLog.open(directory: disk + "/log", mode: .readWrite)
      _ = await log.write(entries(1...100))
      log.close()
    }
    // A program that another test has just started may have the log's files open for a moment.
    while mount("tmpfs", disk, "tmpfs", UInt(MS_REMOUNT | MS_RDONLY), nil) != 0 {
      try #require(errno == EBUSY)
      try await Task.sleep(for: .milliseconds(10))
    }
    let log = try EventLog.open(directory: disk + "/log", mode: .readOnly)
    #expect(try log.verify().lastIndex == 100)
    log.close()
    let error = #expect(throws: LogError.self) {
      _ = try EventLog.open(directory: disk + "/log", mode: .readWrite)
    }
    #expect(error?.kind == .permission)
  }

  @Test("After a commit that fails for another reason nothing is acknowledged")
  func syncFailed() async throws {
    let log = try newLog(directory)
    _ = await log.write(entries(1...10))
    // Replace the open file by a copy that cannot be written.
    let data = directory.log + "/data.mdb"
    let other = directory.path + "/other"
    try FileManager.default.copyItem(atPath: data, toPath: other)
    let readOnly = open(other, O_RDONLY)
    defer { close(readOnly) }
    let descriptors = try openDescriptors(of: data)
    #expect(descriptors.count == 2)
    for descriptor in descriptors { dup2(readOnly, descriptor) }
    let fault = await log.write(entries(11...11), facts: ["name": [1]]).error
    #expect(fault?.kind == .syncFailed)
    #expect(await log.write(entries(11...11)).error == fault)
    log.resume()
    #expect(await log.write(entries(11...11)).error == fault)
    #expect(log.failure == fault)
    #expect(log.lastIndex == 10)
  }

  private func openDescriptors(of path: String) throws -> [Int32] {
    var wanted = stat()
    try #require(stat(path, &wanted) == 0)
    return try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")
      .compactMap { Int32($0) }
      .filter { descriptor in
        var status = stat()
        return fstat(descriptor, &status) == 0 && status.st_ino == wanted.st_ino
          && status.st_dev == wanted.st_dev
      }
  }

  /// A child process writes entries, records in a file what was acknowledged, and kills itself.
  @Test(
    "After kill -9 no acknowledged entry is lost, and the chain is whole",
    arguments: [3, 40, 333] as [UInt32])
  func killed(milliseconds: UInt32) async throws {
    try EventLog.create(directory: directory.log, identity: identity)
    let acknowledged = directory.path + "/acknowledged"
    for round in 0..<3 as Range<UInt32> {
      await #expect(processExitsWith: .signal(SIGKILL)) {
        [
          path = directory.log as String, report = acknowledged as String,
          delay = (milliseconds * 1000 + round * 777) as UInt32
        ] in
        let log = try EventLog.open(directory: path, mode: .readWrite)
        let file = open(report, O_WRONLY | O_CREAT | O_APPEND, 0o600)
        Thread.detachNewThread {
          usleep(delay)
          kill(getpid(), SIGKILL)
        }
        var next = log.lastIndex + 1
        while true {
          let size = Index(1 + next % 17)
          let last = next + size - 1
          log.submit(
            LogWrite(entries: entries(next...last, term: log.bootNumber)) { result in
              if case .success = result {
                withUnsafeBytes(of: last) { _ = write(file, $0.baseAddress, 8) }
              }
            })
          next = last + 1
        }
      }
      let log = try EventLog.open(directory: directory.log, mode: .readOnly)
      let reports = (try? Data(contentsOf: URL(fileURLWithPath: acknowledged))) ?? Data()
      let newest =
        reports.count < 8
        ? 0
        : reports.suffix(8).withUnsafeBytes { $0.loadUnaligned(as: Index.self) }
      #expect(log.lastIndex >= newest)
      let found = try log.verify()
      #expect(found.damage == nil)
      #expect(found.lastIndex == log.lastIndex)
      log.close()
    }
  }

  @Test("Another process can read and verify the log while it is written")
  func secondProcess() async throws {
    let log = try newLog(directory)
    _ = await log.write(entries(1...50), hardState: HardState(term: 1, vote: 1, commit: 50))
    let isDone = Mutex(false)
    async let writing: Void = {
      var next: Index = 51
      while !isDone.withLock({ $0 }) {
        _ = await log.write(
          entries(next...next + 4), hardState: HardState(term: 1, vote: 1, commit: next))
        next += 5
      }
    }()
    await #expect(processExitsWith: .success) { [path = directory.log as String] in
      let reader = try EventLog.open(directory: path, mode: .readOnly)
      var last: Index = 0
      // The log grows, and is whole each time.
      while last < 100 {
        let found = try reader.verify()
        precondition(found.damage == nil, "\(found)")
        precondition(found.lastIndex >= last && reader.lastIndex >= found.lastIndex)
        last = found.lastIndex
      }
      let indices = try reader.allEntries().map(\.index)
      precondition(indices.starts(with: 1...100))
    }
    isDone.withLock { $0 = true }
    await writing
    #expect(log.failure == nil)
  }

  @Test("An error names the operation, its subject and what to do next")
  func messages() {
    let fault = LogError(
      .diskFull, operation: "write to", subject: "/data/log", code: 28, text: "no space")
    #expect(
      fault.description
        == "cannot write to /data/log: no space (28). Nothing was written and reads still work: "
        + "free some space there, then writing goes on.")
  }
}
