// A link to a node's cluster port that fails for a while.

import Foundation

/// Passes its first connections on, and closes all later ones until it is mended.
final class LossyRelay {
  private static let program = """
    import itertools, os, socket, sys, threading
    address, target, passed, folder = sys.argv[1:]
    def copy(source, sink):
        try:
            while data := source.recv(65536):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)
        except OSError:
            pass
    server = socket.create_server((address, 25000))
    losses = open(folder + '/losses', 'w', buffering=1)
    for count in itertools.count():
        client, _ = server.accept()
        if count >= int(passed) and not os.path.exists(folder + '/mended'):
            client.close()
            print(count, file=losses)
            continue
        node = socket.create_connection((target, 25000))
        for ends in (client, node), (node, client):
            threading.Thread(target=copy, args=ends).start()
    """

  let address = Sandbox.makeAddress()
  private let directory: String
  private let process = Process()

  init(to target: String, passing count: Int, in sandbox: Sandbox) async throws {
    directory = sandbox.directory.path
    process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
    process.arguments = ["python3", "-c", Self.program, address, target, "\(count)", directory]
    try process.run()
    try await eventually("the relay listens") {
      FileManager.default.fileExists(atPath: directory + "/losses")
    }
  }

  /// The number of connections that it has closed.
  var losses: Int {
    get throws {
      try String(contentsOfFile: directory + "/losses", encoding: .utf8).count(where: \.isNewline)
    }
  }

  func mend() throws {
    try "".write(toFile: directory + "/mended", atomically: true, encoding: .utf8)
  }

  func end() { kill(process.processIdentifier, SIGKILL) }
}
