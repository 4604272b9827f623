// Where the records are. A snapshot of another node, or a smaller file, replaces them as a whole:
// it gets a directory of its own, whose new name makes it the current one.

import Glibc

/// The directories of the records in the datastore's directory: `records-1`, `records-2` and so on,
/// of which the last one counts.
package struct RecordDirectories: Sendable {
  package let directory: String
  /// The directory that was the current one when this value was made.
  package let current: String

  /// Finds the current directory, or creates the first one. Removes what an earlier start left.
  package init(in directory: String) throws {
    self.directory = directory
    let names = try Self.names(in: directory)
    let newest = Self.newestNumber(names)
    let number = newest ?? 1
    current = "\(directory)/records-\(number)"
    for name in names
    where name.hasPrefix("incoming") || name.hasPrefix("outgoing")
      || name.hasPrefix("records-") && name != "records-\(number)"
    {
      try Self.remove("\(directory)/\(name)")
    }
    if newest == nil { try Self.create(current) }
  }

  /// Returns the current directory without changing anything.
  package static func newest(in directory: String) throws -> String {
    "\(directory)/records-\(newestNumber(try names(in: directory)) ?? 1)"
  }

  private static func newestNumber(_ names: [String]) -> Int? {
    names.compactMap { $0.hasPrefix("records-") ? Int($0.dropFirst(8)) : nil }.max()
  }

  package var incoming: String { "\(directory)/incoming" }
  /// Every release removes it at its start, because of its name.
  var smaller: String { "\(directory)/incoming-smaller" }
  package func outgoing(_ number: UInt64) -> String { "\(directory)/outgoing-\(number)" }

  /// Makes the complete records in a directory the current ones, and opens them. Call this on the
  /// thread that writes records. Write nothing to the old ones afterwards, also if it fails.
  package func install(_ source: String) throws -> RecordStore {
    let number = Self.newestNumber(try Self.names(in: directory)) ?? 1
    let next = "\(directory)/records-\(number + 1)"
    try RequestLog.sync(source)
    guard rename(source, next) == 0 else { throw DatastoreFault(system: "rename", source) }
    try RequestLog.sync(directory)
    return try RecordStore(directory: next)
  }

  /// Creates an empty directory.
  package static func create(_ directory: String) throws {
    try remove(directory)
    guard mkdir(directory, 0o700) == 0 else { throw DatastoreFault(system: "create", directory) }
  }

  /// Removes a directory and the files in it, if it exists.
  package static func remove(_ directory: String) throws {
    guard access(directory, F_OK) == 0 else { return }
    for name in try names(in: directory) where name != "." && name != ".." {
      unlink("\(directory)/\(name)")
    }
    guard rmdir(directory) == 0 else { throw DatastoreFault(system: "remove", directory) }
  }

  static func names(in directory: String) throws -> [String] {
    guard let handle = opendir(directory) else {
      throw DatastoreFault(system: "read", directory)
    }
    defer { closedir(handle) }
    var names: [String] = []
    while let entry = readdir(handle) {
      names.append(
        withUnsafePointer(to: &entry.pointee.d_name) { pointer in
          pointer.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
        })
    }
    return names
  }
}

/// The file of a snapshot on its way between two nodes.
package final class SnapshotFile: Sendable {
  private let descriptor: Int32
  private let path: String
  package let size: Int

  /// Opens the records in a directory for reading.
  package init(reading directory: String) throws {
    path = directory + "/data.mdb"
    descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw DatastoreFault(system: "open", path) }
    size = Int(lseek(descriptor, 0, SEEK_END))
  }

  /// Creates the file of records in an empty directory.
  package init(writing directory: String, size: Int) throws {
    path = directory + "/data.mdb"
    self.size = size
    descriptor = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw DatastoreFault(system: "create", path) }
  }

  deinit { close(descriptor) }

  package func read(at offset: Int, count: Int) throws -> [UInt8] {
    var bytes = [UInt8](repeating: 0, count: min(count, size - offset))
    guard pread(descriptor, &bytes, bytes.count, off_t(offset)) == bytes.count else {
      throw DatastoreFault(system: "read", path)
    }
    return bytes
  }

  package func write(_ bytes: ArraySlice<UInt8>, at offset: Int) throws {
    guard writeAll(bytes, to: descriptor, at: offset) else {
      throw DatastoreFault(system: "write", path)
    }
  }

  package func sync() throws {
    guard fsync(descriptor) == 0 else { throw DatastoreFault(system: "sync", path) }
  }
}

/// Writes all bytes, or returns false with the reason in `errno`. A write that a full disk cuts
/// short reports no error; only the next one does.
func writeAll(_ bytes: ArraySlice<UInt8>, to descriptor: Int32, at offset: Int) -> Bool {
  var rest = bytes
  while !rest.isEmpty {
    let start = off_t(offset + bytes.count - rest.count)
    let count = rest.withUnsafeBytes { pwrite(descriptor, $0.baseAddress, $0.count, start) }
    guard count > 0 else { return false }
    rest = rest.dropFirst(count)
  }
  return true
}
