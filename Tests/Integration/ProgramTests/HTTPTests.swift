// HTTP requests as old clients, load balancers and probes send them.

import Foundation
import Testing

extension Program {
  @Suite("HTTP")
  struct HTTPTests {
    /// A Python client that sends requests to the agent's socket, and prints each wrong answer.
    private static let client = """
      import socket, sys
      def ask(*parts):
          server = socket.socket(socket.AF_UNIX)
          server.settimeout(10)
          server.connect(sys.argv[1])
          answer = b''
          for part in parts:
              server.sendall(part.encode())
              try:
                  answer += server.recv(65536)
              except socket.timeout:
                  return answer.decode(), 'silent'
          while True:
              try:
                  more = server.recv(65536)
              except socket.timeout:
                  return answer.decode(), 'open'
              if not more:
                  return answer.decode(), 'closed'
              answer += more
      def expect(what, isTrue, seen):
          if not isTrue:
              print(what, seen)
      for request in ['GET /livez HTTP/1.0', 'GET /livez HTTP/1.0\\r\\nConnection: Keep-Alive',
              'GET /livez HTTP/1.1\\r\\nHost: a\\r\\nConnection: Close',
              'HEAD /livez HTTP/1.0', 'HEAD /readyz HTTP/1.1\\r\\nHost: a\\r\\nconnection: CLOSE',
              'HEAD /healthz HTTP/1.0']:
          text, end = ask(request + '\\r\\n\\r\\n')
          head, body = text.split('\\r\\n\\r\\n', 1)
          expect(request, ' 200 ' in head and end == 'closed', (text, end))
          expect(request, 'connection: close' in head.lower(), text)
          expect(request, (body == '') == request.startswith('HEAD'), text)
      text, end = ask('GET /v1/events HTTP/1.0\\r\\n\\r\\n')
      head, body = text.split('\\r\\n\\r\\n', 1)
      expect('a stream without chunks', body.startswith('INDEX') and end == 'closed', (text, end))
      expect('a stream without chunks', 'chunked' not in head.lower(), head)
      body = '{"a": 1}'
      text, end = ask('POST /v1/tokens HTTP/1.1\\r\\nHost: a\\r\\nConnection: close\\r\\n'
          'Expect: 100-Continue\\r\\nContent-Length: {}\\r\\n\\r\\n'.format(len(body)), body)
      expect('an interim response before the body', text.startswith('HTTP/1.1 100 '), text)
      expect('a response to the body', 'HTTP/1.1 400 ' in text and end == 'closed', (text, end))
      text, end = ask('GET /livez HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n'
          'HEAD /livez HTTP/1.1\\r\\nHost: a\\r\\nConnection: close\\r\\n\\r\\n')
      expect('two requests', text.count(' 200 ') == 2 and end == 'closed', (text, end))
      expect('two requests', text.lower().count('connection: close') == 1, text)
      """

    @Test("HTTP/1.0, HEAD, Connection: Close and Expect: 100-continue are supported")
    func rules() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let outcome = try await Tool(
          "python3", ["-c", Self.client, node.data + "/agent.sock"], sandbox.directory
        ).result()
        #expect(outcome.code == 0 && outcome.out.isEmpty, "\(outcome)")
      }
    }

    /// A Python client that holds the agent's thread for HTTP still, as an overloaded machine does.
    /// Meanwhile it opens connections, and stops the agent.
    private static let stall = """
      import ctypes, glob, os, signal, socket, sys, time
      agent, ptrace = int(sys.argv[2]), ctypes.CDLL(None).ptrace
      SEIZE, INTERRUPT, DETACH, ANY_THREAD = 0x4206, 0x4207, 17, 0x40000000
      def connect():
          server = socket.socket(socket.AF_UNIX)
          server.connect(sys.argv[1])
          return server
      def work():
          tasks = glob.glob(f'/proc/{agent}/task/*')
          return {int(os.path.basename(task)): int(open(task + '/schedstat').read().split()[0])
              for task in tasks if 'NIO' in open(task + '/comm').read()}
      before = work()
      for _ in range(200):
          with connect() as server:
              server.sendall(b'GET /livez HTTP/1.0\\r\\n\\r\\n')
              server.recv(1000)
      after = work()
      thread = max(before, key=lambda each: after[each] - before[each])
      # The thread has to rest, or it might be held with a lock.
      time.sleep(0.2)
      assert ptrace(SEIZE, thread, 0, 0) == 0 and ptrace(INTERRUPT, thread, 0, 0) == 0
      os.waitpid(thread, ANY_THREAD)
      waiting = [connect() for _ in range(50)]
      os.kill(agent, signal.SIGTERM)
      # Longer than the agent waits for open requests.
      time.sleep(4)
      ptrace(DETACH, thread, 0, 0)
      time.sleep(1)
      """

    @Test("An agent that stops with connections that it has not served ends in order", .needsRoot)
    func stopWithBacklog() async throws {
      try await withSandbox { sandbox in
        let node = try await sandbox.startNode("n1")
        let agent = try #require(node.agent)
        let outcome = try await Tool(
          "python3", ["-c", Self.stall, node.data + "/agent.sock", "\(agent.id)"], sandbox.directory
        ).result()
        let end = try await agent.result(within: .seconds(60))
        #expect(outcome.code == 0 && end.code == 0, "\(outcome), \(end)")
      }
    }
  }
}
