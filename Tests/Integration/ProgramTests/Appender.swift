// A client that issues tokens one after another, through the admin sockets of several nodes. After
// a failure it retries on the next node, under the same command id.

import Foundation
import Synchronization

final class Appender: Sendable {
  struct AppendResults: Sendable {
    /// Ids of commands whose commit was acknowledged.
    var acknowledged: [String] = []
    /// The failure of each request that was not answered with a commit.
    var failures: [String] = []
    /// Ids of commands that took longer than a minute.
    var timedOut: [String] = []
  }

  private let sockets: [String]
  private let results = Mutex(AppendResults())
  private let shouldStop = Mutex(false)
  private let ended = DispatchSemaphore(value: 0)

  /// Starts a client that begins with the node at `index`.
  /// - Parameter pause: the seconds between two commands.
  init(_ nodes: [Node], from index: Int, pause: TimeInterval = 0) {
    sockets = nodes.map { $0.data + "/agent.sock" }
    // The client blocks, so it has a thread of its own.
    Thread.detachNewThread { [self] in
      run(from: index, pause: pause)
      ended.signal()
    }
  }

  var currentResults: AppendResults { results.withLock { $0 } }

  /// Stops the client after its current command.
  func stop() { shouldStop.withLock { $0 = true } }

  /// Stops the client, waits for it, and returns the results.
  func finish() async -> AppendResults {
    stop()
    await withCheckedContinuation { continuation in
      DispatchQueue.global().async { [self] in
        ended.wait()
        continuation.resume()
      }
    }
    return currentResults
  }

  private func run(from start: Int, pause: TimeInterval) {
    var index = start
    var connection: UnixSocketConnection?
    while !shouldStop.withLock({ $0 }) {
      if pause > 0 {
        // A stopping agent may close an idle connection just when the next request is sent.
        connection = nil
        Thread.sleep(forTimeInterval: pause)
      }
      let request = TokenRequest()
      let deadline = Date(timeIntervalSinceNow: 60)
      while true {
        if connection?.isUsable != true { connection = UnixSocketConnection(sockets[index]) }
        guard let open = connection else {
          // No agent listens there, so nothing was sent.
          index = (index + 1) % sockets.count
          usleep(5_000)
          if Date() > deadline { break }
          continue
        }
        let answer = open.post("/v1/commands", request.body)
        if case .success(let body) = answer, TokenRequest.isCommitted(body) {
          results.withLock { $0.acknowledged.append(request.id) }
          break
        }
        results.withLock { $0.failures.append("\(sockets[index]): \(answer)") }
        connection = nil
        index = (index + 1) % sockets.count
        if Date() > deadline { break }
      }
      if Date() > deadline { results.withLock { $0.timedOut.append(request.id) } }
    }
  }
}

/// A request in Protobuf that issues a token.
private struct TokenRequest {
  let id: String
  let body: [UInt8]

  init() {
    let now = UInt64(Date().timeIntervalSince1970 * 1000)
    let high = now << 16 | UInt64.random(in: 0...0xffff)
    let low = UInt64.random(in: 0...UInt64.max)
    id = [high, low].map {
      String(repeating: "0", count: 16 - String($0, radix: 16).count)
        + String($0, radix: 16)
    }.joined()
    var secret = ProtobufEncoder()
    secret.bytes(1, (0..<32).map { _ in UInt8.random(in: 0...255) })
    secret.bytes(2, [2])
    var token = ProtobufEncoder()
    token.number(1, UInt64.random(in: 1...0xff_ffff_ffff))
    token.bytes(2, secret.content)
    token.number(3, 1)
    token.number(4, now + 3_600_000)
    var command = ProtobufEncoder()
    command.bytes(1, token.content)
    var request = ProtobufEncoder()
    request.fixed(1, high)
    request.fixed(2, low)
    request.bytes(5, command.content)
    body = request.content
  }

  /// Returns whether the outcome is a commit: an answer (field 4) with a commit (field 2).
  static func isCommitted(_ body: [UInt8]) -> Bool {
    guard body.count > 2, body[0] == 4 << 3 | 2 else { return false }
    // Skips the answer's length, and its id (field 1) if there is one.
    var rest = body.dropFirst(2)
    if rest.first == 1 << 3 {
      rest = rest.dropFirst()
      while let byte = rest.popFirst(), byte >= 0x80 {}
    }
    return rest.first == 2 << 3 | 2
  }

  /// Encodes fields in Protobuf's wire format.
  private struct ProtobufEncoder {
    private(set) var content: [UInt8] = []

    private mutating func varint(_ value: UInt64) {
      var rest = value
      while rest >= 0x80 {
        content.append(UInt8(truncatingIfNeeded: rest) | 0x80)
        rest >>= 7
      }
      content.append(UInt8(rest))
    }

    mutating func number(_ field: UInt64, _ value: UInt64) {
      varint(field << 3)
      varint(value)
    }

    mutating func fixed(_ field: UInt64, _ value: UInt64) {
      varint(field << 3 | 1)
      withUnsafeBytes(of: value.littleEndian) { content += $0 }
    }

    mutating func bytes(_ field: UInt64, _ value: [UInt8]) {
      varint(field << 3 | 2)
      varint(UInt64(value.count))
      content += value
    }
  }
}

/// A connection to a Unix socket, which sends one request at a time.
private final class UnixSocketConnection {
  enum RequestFailure: Error {
    case closed(String)
    case status(String)
  }

  private let descriptor: Int32
  private var lastAnswerCloses = false

  /// Connects to the socket at `path`, or returns nil if no agent listens there.
  init?(_ path: String) {
    descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0)
    var target = sockaddr_un()
    target.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &target.sun_path) { $0.copyBytes(from: Array(path.utf8)) }
    var timeout = timeval(tv_sec: 30, tv_usec: 0)
    setsockopt(
      descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
    let connected = withUnsafePointer(to: &target) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
      }
    }
    guard connected == 0 else { return nil }
  }

  deinit { close(descriptor) }

  /// Whether another request may be sent, because the server has not closed the connection.
  var isUsable: Bool {
    guard !lastAnswerCloses else { return false }
    var byte: UInt8 = 0
    return recv(descriptor, &byte, 1, Int32(MSG_PEEK | MSG_DONTWAIT)) < 0
      && errno == EAGAIN
  }

  /// Sends a request and returns the body of the response.
  func post(_ path: String, _ body: [UInt8]) -> Result<[UInt8], RequestFailure> {
    let head =
      "POST \(path) HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/x-protobuf\r\n"
      + "content-length: \(body.count)\r\n\r\n"
    var rest = (Array(head.utf8) + body)[...]
    while !rest.isEmpty {
      let count = send(descriptor, Array(rest), rest.count, Int32(MSG_NOSIGNAL))
      guard count > 0 else { return .failure(.closed("while sending the request: \(errno)")) }
      rest = rest.dropFirst(count)
    }
    var bytes: [UInt8] = []
    while true {
      var part = [UInt8](repeating: 0, count: 4096)
      let count = recv(descriptor, &part, part.count, 0)
      guard count > 0 else {
        return .failure(.closed("after \(bytes.count) bytes of the response: \(count) \(errno)"))
      }
      bytes += part[..<count]
      if let answer = parse(bytes) { return answer }
    }
  }

  private func parse(_ bytes: [UInt8]) -> Result<[UInt8], RequestFailure>? {
    let separator = Array("\r\n\r\n".utf8)
    guard
      let end = bytes.indices.first(where: { bytes[$0...].starts(with: separator) })
    else { return nil }
    let start = end + separator.count
    let head = String(decoding: bytes[..<end], as: UTF8.self).lowercased()
    let lines = head.components(separatedBy: "\r\n")
    guard
      let length = lines.first(where: { $0.hasPrefix("content-length:") })
        .flatMap({ Int($0.dropFirst(15).trimmingCharacters(in: .whitespaces)) })
    else { return .failure(.status(head)) }
    guard bytes.count >= start + length else { return nil }
    lastAnswerCloses = lines.contains("connection: close")
    let body = Array(bytes[start..<(start + length)])
    guard lines[0].hasPrefix("http/1.1 200") else {
      return .failure(.status(lines[0] + " " + String(decoding: body, as: UTF8.self)))
    }
    return .success(body)
  }
}
