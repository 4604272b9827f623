import Foundation

/// A web server on loopback that keeps the messages which it accepts.
final class Receiver {
  /// The part of a message that tests read.
  struct Message: Decodable {
    var state: String
    var id: UInt64?
    var sender: String
    var title: String
    var message: String
  }

  /// The part of its URL that must appear nowhere.
  static let secret = "the-secret-topic"

  private static let server = #"""
    import http.server, pathlib, sys
    address, prefix = sys.argv[1:]
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers.get('Content-Length', 0)))
            status = int(pathlib.Path(prefix + '.status').read_text())
            with open(f'{prefix}.{self.command}.{status}', 'ab') as file:
                file.write((body or b'-') + b'\n')
            self.send_response(status)
            self.end_headers()
            self.wfile.write(f'answer {status} for {self.path}'.encode())
        do_GET = do_POST
    server = http.server.HTTPServer((address, 8080), Handler, bind_and_activate=False)
    server.socket.bind((address, 8080))
    server.server_activate()
    pathlib.Path(prefix + '.ready.0').write_text('yes')
    server.serve_forever()
    """#

  let url: String
  private let prefix: String
  private let process: Tool

  init(in sandbox: Sandbox) async throws {
    let address = Sandbox.makeAddress()
    url = "http://\(address):8080/\(Self.secret)"
    prefix = sandbox.directory.appendingPathComponent("receiver").path
    process = try Tool("python3", ["-c", Self.server, address, prefix], sandbox.directory)
    try answer(200)
    try await eventually("the receiver listens") { !lines("ready", 0).isEmpty }
  }

  /// Sets the status of its next answers.
  func answer(_ status: Int) throws {
    try "\(status)".write(toFile: prefix + ".status", atomically: true, encoding: .utf8)
  }

  /// Returns the bodies of the requests that got a status.
  func lines(_ method: String, _ status: Int) -> [String] {
    let text = try? String(contentsOfFile: "\(prefix).\(method).\(status)", encoding: .utf8)
    return (text ?? "").split(separator: "\n").map(String.init)
  }

  var messages: [Message] {
    lines("POST", 200).compactMap { try? JSONDecoder().decode(Message.self, from: Data($0.utf8)) }
  }
}
