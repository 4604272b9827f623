// POST /v1/commands, which takes a request in Protobuf.

import Foundation
import Testing

extension Program {
  @Suite("Commands in Protobuf")
  struct CommandRouteTests {
    /// A Python client that tries each case, and prints wrong answers.
    private static let client = #"""
      import http.client, os, socket, ssl, struct, sys, time
      address, own, worker = sys.argv[1:]
      def field(number, value): return bytes([number << 3 | 2, len(value)]) + value
      def request(command):
          high = struct.pack('<Q', int(time.time() * 1000) << 16)
          return b'\x09' + high + b'\x11' + os.urandom(8) + field(3, b'forged') + field(5, command)
      def token():
          number = b'\x08' + bytes(byte | 128 for byte in os.urandom(4)) + b'\x01'
          return request(field(1, number + field(2, field(1, os.urandom(32)) + field(2, b'\x02'))))
      start = b'POST /v1/commands?timeout=60 HTTP/1.1\r\nHost: a\r\nMuster-User: ann\r\n'
      def post(body, more=b''):
          return start + more + b'Content-Length: %d\r\n\r\n' % len(body) + body
      def chunked(body):
          chunks = b''.join(b'1\r\n%c\r\n' % byte for byte in body)
          return start + b'Transfer-Encoding: chunked\r\n\r\n' + chunks + b'0\r\n\r\n'
      live = b'GET /livez HTTP/1.1\r\nHost: a\r\n\r\n'
      def local():
          server = socket.socket(socket.AF_UNIX)
          server.connect(own + '/agent.sock')
          return server
      def remote(data):
          tls = ssl._create_unverified_context()
          if data: tls.load_cert_chain(data + '/identity/node.crt', data + '/identity/node.key')
          return tls.wrap_socket(socket.create_connection((address, 25000)))
      def answer(stream):
          line = stream.readline()
          if not line: return 'closed'
          headers = http.client.parse_headers(stream)
          body = stream.read(int(headers['content-length']))
          kind = line.split()[1].decode()
          if headers['content-type'] == 'application/x-protobuf':
              kind = {0x12: 'committed', 0x1a: 'refused'}.get(body[2 + body[1] // 128])
          return kind
      def check(expected, data, connect=local, ends=False):
          with connect() as server, server.makefile('rb') as stream:
              server.settimeout(60)
              server.sendall(data)
              if ends: server.shutdown(socket.SHUT_WR)
              seen = [answer(stream) for _ in expected.split()]
          if seen != expected.split(): print(expected, seen)
      unknown = post(request(field(2, b'\x08\x01')))
      check('committed refused committed 200 committed',
          post(token()) + unknown + chunked(token()) + live + post(token()))
      check('committed ' * 300, post(token()) * 300)
      check('committed committed closed', post(token()) * 2, ends=True)
      check('committed closed', post(token(), b'Connection: Close\r\n'))
      check('committed 400 closed', post(token()) + b'nonsense\r\n\r\n')
      check('400 committed', post(b'nonsense') + post(token()))
      check('400', post(b''))
      check('400', post(token() + field(15, bytes(100)) * 650))
      check('403', post(request(field(8, b''))))
      check('refused', post(request(field(5, field(1, b'nobody')))))
      check('committed', post(token()), lambda: remote(own))
      check('403', post(token()), lambda: remote(worker))
      check('403', post(token()), lambda: remote(None))
      """#

    @Test("Commands are answered in order, within limits and permissions, and name their actor")
    func answers() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let worker = try await sandbox.startNode("w1")
        try await node.admit(worker, worker: true)
        let outcome = try await Tool(
          "python3", ["-c", Self.client, node.address, node.data, worker.data], sandbox.directory
        ).result()
        #expect(outcome.code == 0 && outcome.out.isEmpty, "\(outcome)")
        let actors = try await node.events().filter { $0.type == "token.issued" }.map(\.actor)
        #expect(Array(actors.dropFirst()) == Array(repeating: "ann@n1", count: 8) + ["n1"])
      }
    }
  }
}
