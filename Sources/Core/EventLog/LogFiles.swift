import Glibc
import Platform

/// The files in a log's directory, and how they become durable.
struct LogFiles: Sendable {
  let directory: String

  var identity: String { directory + "/identity" }
  var voteFile: String { directory + "/votes" }
  var journal: String { directory + "/journal" }
  var data: String { directory + "/data.mdb" }
  var ballast: String { directory + "/ballast" }

  /// The size of the ballast, a file that is deleted when the disk is full.
  static let ballastSize = 8 << 20

  func readIdentity() throws(LogError) -> LogIdentity {
    guard let bytes = try Self.read(identity) else {
      if try Self.size(of: data) != nil {
        throw .damaged("open", directory, "its identity file is missing")
      }
      throw LogError(
        .other, operation: "open", subject: directory, code: ENOENT, text: "there is no log here")
    }
    switch LogIdentity.parse(String(decoding: bytes, as: UTF8.self)) {
    case .known(let identity): return identity
    case .unknownFormat(let format):
      throw LogError(
        .foreign, operation: "open", subject: directory,
        text: "it has format \(format), this version reads 1 to "
          + "\(LogIdentity.currentLayout.rawValue); use a newer version of muster")
    case nil: throw .damaged("open", directory, "its identity file is unreadable")
    }
  }

  /// Throws if `data.mdb` is missing or cut short. LMDB would create it again, and the node would
  /// have forgotten everything.
  func checkData() throws(LogError) {
    guard let size = try Self.size(of: data) else {
      throw .damaged("open", directory, "data.mdb is missing")
    }
    if size < 8192 { throw .damaged("open", directory, "data.mdb has only \(size) bytes") }
    // Checked before LMDB opens the file, because it would map all `used` bytes.
    if let used = Environment.usedSize(ofFile: data), let now = try Self.size(of: data), used > now
    {
      throw .damaged("open", directory, "data.mdb has \(now) bytes, its last page ends at \(used)")
    }
  }

  /// Creates the ballast again if there is room for much more. Errors are ignored.
  func restoreBallast() {
    guard (try? Self.size(of: ballast)) == .some(nil),
      Self.freeBytes(at: directory) > 16 * Self.ballastSize
    else { return }
    try? Self.allocate(ballast, Self.ballastSize)
  }

  /// Deletes the ballast to free its space; false if it was already gone.
  func dropBallast() -> Bool { unlink(ballast) == 0 }

  // MARK: The file system

  /// Returns the free bytes at `path`; 0 if they are unknown.
  static func freeBytes(at path: String) -> Int {
    var status = statvfs()
    guard statvfs(path, &status) == 0 else { return 0 }
    return Int(clamping: UInt64(status.f_bavail) * UInt64(status.f_frsize))
  }

  /// Returns the size of a file in bytes; nil if it is missing.
  static func size(of path: String) throws(LogError) -> Int? {
    var status = stat()
    if stat(path, &status) == 0 { return Int(status.st_size) }
    if errno == ENOENT { return nil }
    throw .system("look at", path)
  }

  /// Returns the content of a small file; nil if it is missing.
  static func read(_ path: String) throws(LogError) -> [UInt8]? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    if descriptor < 0, errno == ENOENT { return nil }
    guard descriptor >= 0 else { throw .system("open", path) }
    defer { close(descriptor) }
    var buffer = [UInt8](repeating: 0, count: 65536)
    let count = Glibc.read(descriptor, &buffer, buffer.count)
    guard count >= 0 else { throw .system("read", path) }
    return Array(buffer.prefix(count))
  }

  /// Creates a file (mode 0600) that is durable once its directory is synced.
  static func create(_ path: String, _ bytes: [UInt8]) throws(LogError) {
    let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw .system("create", path) }
    defer { close(descriptor) }
    guard write(descriptor, bytes, bytes.count) == bytes.count, fsync(descriptor) == 0 else {
      throw .system("write", path)
    }
  }

  private static func allocate(_ path: String, _ size: Int) throws(LogError) {
    let descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw .system("create", path) }
    defer { close(descriptor) }
    let code = posix_fallocate(descriptor, 0, off_t(size))
    guard code == 0 else {
      errno = code
      throw .system("allocate", path)
    }
  }

  static func makeDirectory(_ path: String) throws(LogError) {
    guard mkdir(path, 0o700) == 0 else { throw .system("create", path) }
  }

  /// Makes the names in a directory durable.
  static func syncDirectory(_ path: String) throws(LogError) {
    if let step = FileSystem.syncDirectory(path) { throw .system(step, path) }
  }

  /// Durably renames a complete directory to its final name.
  static func publish(_ path: String, as name: String) throws(LogError) {
    try syncDirectory(path)
    guard rename(path, name) == 0 else {
      if errno == ENOTEMPTY { errno = EEXIST }
      throw .system("create", name)
    }
    try syncDirectory(parent(of: name))
  }

  static func parent(of path: String) -> String {
    let parts = path.split(separator: "/", omittingEmptySubsequences: true)
    let rest = parts.dropLast().joined(separator: "/")
    if path.hasPrefix("/") { return "/" + rest }
    return rest.isEmpty ? "." : rest
  }

  /// Removes the files of an interrupted attempt to create a log.
  static func removeIncompleteLog(_ path: String) {
    for name in EventLog.fileNames { unlink(path + "/" + name) }
    rmdir(path)
  }
}
