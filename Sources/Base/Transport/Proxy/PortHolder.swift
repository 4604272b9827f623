// Finds who listens on a port: /proc lists the listening sockets, and the sockets of each process.

import FoundationEssentials
import Glibc
import NIOCore

/// The process that listens on an address of this machine.
package enum PortHolder {
  /// Does the same as `find(_:)` for an IP address as text.
  package static func find(host: String, port: Int) -> String? {
    (try? SocketAddress(ipAddress: host, port: port)).flatMap(find)
  }

  /// Returns for example `process 812 (nginx)`; nil if it cannot be found, as without the right to
  /// inspect other processes.
  static func find(_ address: SocketAddress) -> String? {
    guard let port = address.port, let names = names(of: address) else { return nil }
    let inodes = Set(["/proc/net/tcp", "/proc/net/tcp6"].flatMap { listening($0, names, port) })
    guard !inodes.isEmpty else { return nil }
    let files = FileManager.default
    // Processes end and close their files during the search.
    for process in (try? files.contentsOfDirectory(atPath: "/proc")) ?? [] {
      guard let number = Int(process) else { continue }
      let directory = "/proc/\(process)/fd"
      for file in (try? files.contentsOfDirectory(atPath: directory)) ?? [] {
        guard let target = try? files.destinationOfSymbolicLink(atPath: "\(directory)/\(file)"),
          inodes.contains(target)
        else { continue }
        let name = text("/proc/\(process)/comm")
        return "process \(number) (\(name.prefix { $0 != "\n" }))"
      }
    }
    return nil
  }

  /// Returns the address as the tables of /proc write it, and the wildcard addresses, which
  /// conflict with it.
  private static func names(of address: SocketAddress) -> Set<String>? {
    guard let text = address.ipAddress else { return nil }
    var names: Set<String> = [String(repeating: "0", count: 8), String(repeating: "0", count: 32)]
    if case .v4 = address {
      names.insert(text.split(separator: ".").reversed().map { hex($0) }.joined())
    }
    return names
  }

  private static func hex(_ part: Substring) -> String {
    let digits = String(UInt8(part) ?? 0, radix: 16, uppercase: true)
    return digits.count == 1 ? "0" + digits : digits
  }

  /// Returns the sockets that listen there, as `socket:[INODE]`. For IPv6 only the port is
  /// compared: two servers on one port are rare, and the byte order in the table depends on the
  /// machine.
  private static func listening(_ table: String, _ names: Set<String>, _ port: Int) -> [String] {
    text(table).split(separator: "\n").dropFirst().compactMap { line in
      let words = line.split(separator: " ")
      guard words.count > 9, words[3] == "0A", let colon = words[1].lastIndex(of: ":"),
        Int(words[1][words[1].index(after: colon)...], radix: 16) == port
      else { return nil }
      let host = String(words[1][..<colon])
      guard names.contains(host) || names.count == 2 && host.count == 32 else { return nil }
      return "socket:[\(words[9])]"
    }
  }

  /// Reads a file of /proc, which takes several reads.
  private static func text(_ file: String) -> String {
    let handle = open(file, O_RDONLY | O_CLOEXEC)
    guard handle >= 0 else { return "" }
    defer { close(handle) }
    var out: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 65536)
    while true {
      let count = read(handle, &chunk, chunk.count)
      guard count > 0 else { return String(decoding: out, as: UTF8.self) }
      out += chunk[..<count]
    }
  }
}
