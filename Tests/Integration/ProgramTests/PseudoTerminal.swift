// A pseudoterminal that a command can use as standard streams.

import Foundation

final class PseudoTerminal {
  private let master: Int32
  /// Kept open, so that the output can be read after the command has exited.
  private let slave: Int32
  private let path: String
  private var output = ""

  init() throws {
    master = open("/dev/ptmx", O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC)
    var locked = Int32(0)
    var number = UInt32(0)
    // TIOCSPTLCK and TIOCGPTN are macros that Swift does not import.
    guard master >= 0, ioctl(master, 0x4004_5431, &locked) == 0,
      ioctl(master, 0x8004_5430, &number) == 0
    else { throw POSIXError(.ENODEV) }
    path = "/dev/pts/\(number)"
    slave = open(path, O_RDWR | O_NOCTTY | O_CLOEXEC)
    guard slave >= 0 else { throw POSIXError(.ENODEV) }
  }

  deinit {
    close(slave)
    close(master)
  }

  /// All output so far.
  var text: String {
    var buffer = [UInt8](repeating: 0, count: 4096)
    while case let count = Foundation.read(master, &buffer, buffer.count), count > 0 {
      output += String(decoding: buffer[..<count], as: UTF8.self)
    }
    return output
  }

  /// Starts a command on a node. In `redirections`, `%` stands for this terminal, as in `1>% 2>%`.
  func startCommand(
    _ node: Node, _ redirections: String, _ arguments: [String],
    environment: [String: String] = [:]
  ) throws -> Program.MusterProcess {
    let streams = redirections.replacingOccurrences(of: "%", with: path)
    return try Program.MusterProcess(
      arguments + ["--data-dir", node.data], in: node.directory,
      environment: environment.merging(["TERM": "xterm"]) { old, _ in old },
      launcher: [
        "/usr/bin/env", "--default-signal=INT", "/bin/sh", "-c", "exec \"$0\" \"$@\" \(streams)",
      ])
  }
}
