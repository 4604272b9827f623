// What /proc tells about processes and their locks.

import Glibc

/// Reads files under /proc.
package enum ProcFiles {
  /// Returns the content of a file under /proc; nil if it is not there, or if the kernel hides it
  /// from this process.
  /// - Throws: if it could not be read, as without a free descriptor.
  package static func read(_ path: String) throws(Failure) -> String? {
    // The size of such a file is unknown before reading.
    let descriptor = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC)
    defer { if descriptor >= 0 { close(descriptor) } }
    if descriptor >= 0, let bytes = FileSystem.read(descriptor, limit: 16 << 20) {
      return String(decoding: bytes, as: UTF8.self)
    }
    let code = errno
    guard ![ENOENT, ENOTDIR, ESRCH, EACCES, EPERM].contains(code) else { return nil }
    throw Failure("cannot read \(path): \(String(cString: strerror(code)))")
  }

  /// Returns nil also for a file that could not be read, which suits only advice and messages.
  package static func text(_ path: String) -> String? { try? read(path) }

  /// Returns the ids of all processes.
  package static func processes(in directory: String = "/proc") throws(Failure) -> [Int32] {
    let ids = try PathReader.names(in: directory).compactMap { Int32($0) }
    // A mounted /proc has at least this process.
    guard !ids.isEmpty else { throw Failure("\(directory) is not mounted") }
    return ids
  }

  /// Returns when a process started, in ticks since boot; nil if it has ended. This tells it from a
  /// later process with the same id.
  package static func startTime(of pid: Int32) throws(Failure) -> UInt64? {
    // The format is `41 (name) S ...`. The name may contain any character, including brackets.
    guard let text = try read("/proc/\(pid)/stat"),
      let fields = text.lastIndex(of: ")").map({
        text[text.index(after: $0)...].split(separator: " ")
      }),
      fields.count > 19, fields[0] != "Z"
    else { return nil }
    return UInt64(fields[19])
  }

  /// Returns the process that holds the lock file of a data directory; nil if none does.
  package static func process(holding path: String) -> Int32? {
    guard let info = FileStatus(path), let locks = text("/proc/locks") else { return nil }
    return holder(ofInode: info.inode, in: locks)
  }

  /// Returns the process that holds a lock on the file. Lines of `locks` look like
  /// `1: FLOCK  ADVISORY  WRITE 4711 08:01:1234567 0 EOF` (proc(5)); an arrow marks a process that
  /// still waits for the lock.
  static func holder(ofInode inode: UInt64, in locks: String) -> Int32? {
    for line in locks.split(separator: "\n") {
      let words = line.split(separator: " ")
      guard words.count >= 6, words[1] == "FLOCK", let pid = Int32(words[4]), pid > 0,
        words[5].split(separator: ":").last == "\(inode)"
      else { continue }
      return pid
    }
    return nil
  }
}

extension ProcFiles {
  /// Returns the ports at which other machines reach programs of this one, like `TCP/22`.
  package static func openPorts() throws -> Set<String> {
    var ports: Set<String> = []
    for (table, name, state) in [("tcp", "TCP", "0A"), ("udp", "UDP", "07")] {
      let lines = try ["", "6"].flatMap {
        (try read("/proc/net/\(table)\($0)") ?? "").split(separator: "\n")
      }
      for columns in lines.map({ $0.split(separator: " ") }) where columns.count > 3 {
        let local = columns[1].split(separator: ":")
        guard columns[3] == state, local.count == 2, let port = Int(local[1], radix: 16),
          !(local[0].count == 8 && local[0].hasSuffix("7F")),
          local[0] != "00000000000000000000000001000000"
        else { continue }
        ports.insert("\(name)/\(port)")
      }
    }
    return ports
  }
}
