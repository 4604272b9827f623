// Members that still run a release before 0.7.0. The test speaks for them, with their keys.

import Foundation
import Testing

extension Program.ReleaseTests {
  /// Opens a link as a node that reads some event schema, and prints the group of the answer.
  private static let greeting = """
    import json, socket, ssl, struct, sys
    data, host, schema = sys.argv[1:]
    file = json.load(open(data + '/identity/node.json'))
    def identifier(field, name):
      return bytes([field << 3 | 1]) + struct.pack('<Q', int(file[name], 16))
    hello = b'\\x08\\x01' + identifier(2, 'cluster') + b'\\x18\\x01' + identifier(4, 'node')
    hello = b'\\x01' + hello + bytes([9 << 3, int(schema)])
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    tls.load_cert_chain(data + '/identity/node.crt', data + '/identity/node.key')
    link = tls.wrap_socket(socket.create_connection((host, 19001), 60))
    link.sendall(struct.pack('>IB', len(hello), 254) + hello)
    print({254: 'admitted', 255: 'refused'}[link.makefile('rb').read(5)[4]], end='')
    """

  @Test("A server and a worker of 0.6.0 are refused until they are upgraded, and status says so")
  func outdatedMembers() async throws {
    try await withSandbox { sandbox in
      for (place, name) in ["n1", "n2", "n3", "n4", "n5", "w1"].enumerated() {
        try await Self.unpack(name, of: "0.6.0", into: sandbox.directory)
        _ = sandbox.addNode(name, ("127.60.0.\(place + 1)", []))
      }
      let (n1, n4, w1) = (sandbox.nodes[0], sandbox.nodes[3], sandbox.nodes[5])
      for node in sandbox.nodes where node !== n4 && node !== w1 { try node.launch() }
      try await n1.waitUntil("nodes", says: "Ready")

      func greet(readingUpTo schema: Int) async throws -> Program.CommandResult {
        let words = ["-c", Self.greeting, n4.data, n1.address, "\(schema)"]
        return try await Tool("python3", words, sandbox.directory).result()
      }
      let old = try await greet(readingUpTo: 5)
      #expect(old.out == "refused", "\(old)")
      let call = try await Tool(
        "curl",
        [
          "--silent", "--insecure", "--cert", w1.data + "/identity/node.crt", "--key",
          w1.data + "/identity/node.key", "https://\(n1.address):25000/v1/endpoints",
        ], sandbox.directory
      ).result()
      #expect(call.out.contains("install muster 0.7.0 on all nodes"), "\(call)")
      for name in ["n4", "w1"] {
        try await n1.waitUntil("status", says: "\(name) runs a release of muster before 0.7.0")
      }
      let current = try await greet(readingUpTo: 6)
      #expect(current.out == "admitted", "\(current)")

      for node in [n4, w1] { try node.launch() }
      try await eventually("both are back, and no alert names their release") {
        let text = try await n1.succeed("status")
        return try await n1.status().nodes.allSatisfy { $0.status.hasPrefix("Ready") }
          && !text.contains("before 0.7.0")
      }
      try await w1.succeed("nodes")
    }
  }
}
