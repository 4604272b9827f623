// The agent as a service of systemd.

import Foundation
import Testing

extension Program {
  @Suite("As a service")
  struct ServiceTests {
    /// Runs a program whose standard error is connected to the journal.
    private static let journal = [
      "/bin/sh", "-c",
      "JOURNAL_STREAM=$(stat -Lc %d:%i /proc/self/fd/2); export JOURNAL_STREAM; exec \"$0\" \"$@\"",
    ]

    @Test("systemd is told what the agent does, and the journal gets priorities instead of times")
    func service() async throws {
      try await withSandbox { sandbox in
        let manager = try NotificationSocket(sandbox.directory.path + "/notify")
        let node = sandbox.addNode("n1")
        node.environment["NOTIFY_SOCKET"] = manager.path
        node.launcher = Self.journal
        try await node.start()
        try await eventually("the status says what may be lost") {
          manager.messages.contains { $0.hasPrefix("STATUS=n1 serves · can lose: 0 more nodes") }
        }
        #expect(manager.messages.first == "READY=1\nSTATUS=n1 serves")

        let second = try await MusterProcess(
          node.arguments, in: sandbox.directory, launcher: Self.journal
        ).result()
        #expect(second.code != 0 && second.err.hasPrefix("<3>error: "), "\(second)")

        #expect(try await node.stop() == 0)
        let toldOfItsEnd = manager.messages.contains { $0.hasPrefix("STOPPING=1\n") }
        #expect(toldOfItsEnd)
        let lines = node.log.split(separator: "\n")
        #expect(!lines.isEmpty)
        for line in lines {
          #expect(line.wholeMatch(of: /<[2-7]>[a-z]+ .+/) != nil, "\(line)")
        }
      }
    }
  }
}

/// Collects an agent's notifications, as systemd does.
private final class NotificationSocket {
  let path: String
  private let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue), 0)
  private var received: [String] = []

  init(_ path: String) throws {
    self.path = path
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: Array(path.utf8)) }
    let result = withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
      }
    }
    try #require(result == 0)
  }

  deinit { close(descriptor) }

  /// All messages so far.
  var messages: [String] {
    while true {
      var bytes = [UInt8](repeating: 0, count: 4096)
      let count = recv(descriptor, &bytes, bytes.count, Int32(MSG_DONTWAIT))
      guard count > 0 else { return received }
      received.append(String(decoding: bytes.prefix(count), as: UTF8.self))
    }
  }
}
