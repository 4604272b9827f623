// The facts about processes, locks and ports that the doctor reads from /proc. It takes no lock and
// binds no port, so it cannot disturb an agent that starts at the same time.

import Basics
import FoundationEssentials
import Glibc
import Membership
import Platform

enum DoctorProcesses {
  /// Returns the process that holds the lock file of a data dir; nil if none does.
  static func agent(holding path: String) -> DoctorFacts.AgentProcess? {
    guard let pid = ProcFiles.process(holding: path) else { return nil }
    let owner = FileStatus("/proc/\(pid)")?.owner ?? 0
    var found = DoctorFacts.AgentProcess(pid: pid, owner: owner)
    found.openFileLimit = ProcFiles.text("/proc/\(pid)/limits").flatMap(openFileLimit(inLimits:))
    found.unit = ProcFiles.text("/proc/\(pid)/cgroup").flatMap(unit(inCgroup:))
    // Only root and the owner of the process may read this link.
    let program = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(pid)/exe")
    found.isProgramReplaced = program?.hasSuffix(" (deleted)") ?? false
    found.isSuspended = ProcFiles.text("/proc/\(pid)/status")?.contains("\nState:\tT") ?? false
    found.arguments =
      ProcFiles.text("/proc/\(pid)/cmdline")?.split(separator: "\0").map(String.init) ?? []
    return found
  }

  /// Returns the soft limit of open files, from a line like
  /// `Max open files            1024                 524288               files`.
  static func openFileLimit(inLimits text: String) -> UInt64? {
    let line = text.split(separator: "\n").first { $0.hasPrefix("Max open files") }
    guard let word = line?.split(separator: " ").dropFirst(3).first else { return nil }
    return word == "unlimited" ? .max : UInt64(word)
  }

  /// Returns the service in a line like `0::/system.slice/muster.service`; nil for a process that
  /// was started in a login session.
  static func unit(inCgroup text: String) -> String? {
    text.split(whereSeparator: { $0 == "/" || $0 == "\n" }).map(String.init)
      .first { $0.hasSuffix(".service") && !$0.hasPrefix("user@") }
  }

  /// Returns all TCP ports that processes listen on.
  /// - Parameter ports: the ports whose process is wanted, where permissions allow it. That search
  ///   takes as long as the machine has open files.
  static func listeners(withProcessesOf ports: [Int]) -> [DoctorFacts.ListeningPort] {
    let byInode = ["/proc/net/tcp", "/proc/net/tcp6"].flatMap { parse(listenerLines(of: $0)) }
    let wanted = Set(byInode.filter { ports.contains($0.listener.port) }.map(\.inode))
    let owners = wanted.isEmpty ? [:] : owners(of: wanted)
    return byInode.map { inode, listener in
      var listener = listener
      listener.pid = owners[inode]
      listener.program = listener.pid.flatMap { pid in
        ProcFiles.text("/proc/\(pid)/comm").map { $0.filter { !$0.isNewline } }
      }
      return listener
    }
  }

  /// Returns a table of sockets up to its first connection. Linux lists the listeners first, and a
  /// busy node has tens of thousands of connections.
  static func listenerLines(of path: String) -> String {
    guard let file = fopen(path, "re") else { return "" }
    defer { fclose(file) }
    var table = ""
    var buffer = [CChar](repeating: 0, count: 512)
    while let read = fgets(&buffer, Int32(buffer.count), file) {
      let line = String(cString: read)
      guard table.isEmpty || line.contains(" 0A ") else { break }
      table += line
    }
    return table
  }

  /// Returns the listening sockets of /proc/net/tcp: the lines with the state 0A.
  static func parse(_ table: String) -> [(inode: String, listener: DoctorFacts.ListeningPort)] {
    table.split(separator: "\n").dropFirst().compactMap { line in
      let words = line.split(separator: " ")
      guard words.count > 9, words[3] == "0A" else { return nil }
      let local = words[1].split(separator: ":")
      guard local.count == 2, let port = Int(local[1], radix: 16), let host = host(local[0]) else {
        return nil
      }
      return (String(words[9]), DoctorFacts.ListeningPort(host: host, port: port))
    }
  }

  /// Decodes an address of /proc/net/tcp: words of 32 bits in the machine's byte order, which is
  /// little-endian wherever Swift runs on Linux.
  private static func host(_ hex: Substring) -> String? {
    var bytes: [UInt8] = []
    var rest = hex
    while !rest.isEmpty {
      guard let word = UInt32(rest.prefix(8), radix: 16) else { return nil }
      bytes += [0, 8, 16, 24].map { UInt8(truncatingIfNeeded: word >> $0) }
      rest = rest.dropFirst(8)
    }
    if bytes.count == 4 { return bytes.map(String.init).joined(separator: ".") }
    guard bytes.count == 16 else { return nil }
    if bytes.prefix(10).allSatisfy({ $0 == 0 }), bytes[10] == 255, bytes[11] == 255 {
      return bytes.suffix(4).map(String.init).joined(separator: ".")
    }
    let halves = [bytes.prefix(8), bytes.suffix(8)].map { half in
      half.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
    }
    return Host.ipv6(high: halves[0], low: halves[1]).description
  }

  /// Returns the process that has each socket open, by inode. Processes that this user may not
  /// inspect are left out.
  private static func owners(of inodes: Set<String>) -> [String: Int32] {
    var found: [String: Int32] = [:]
    let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
    for pid in names.compactMap({ Int32($0) }) {
      let directory = "/proc/\(pid)/fd"
      for name in (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? [] {
        let path = "\(directory)/\(name)"
        guard let link = try? FileManager.default.destinationOfSymbolicLink(atPath: path),
          link.hasPrefix("socket:[")
        else { continue }
        let inode = String(link.dropFirst(8).dropLast())
        if inodes.contains(inode) { found[inode] = pid }
      }
      if found.count == inodes.count { break }
    }
    return found
  }
}
