// The command line's connection to the agent on the same machine: HTTP over the admin socket.

import AsyncHTTPClient
import Basics
import FoundationEssentials
import Glibc
package import Membership
import NIOCore
import NIOFoundationEssentialsCompat
import NIOHTTP1
import Platform
import Synchronization

/// A client of one agent's admin socket.
package struct LocalClient: Sendable {
  package let directory: DataDirectory
  /// Called with the reason why a command takes long.
  package var reportDelay: (@Sendable (String) -> Void)?

  /// Shared by the whole process. Refused connections are not retried.
  private static let client: HTTPClient = {
    var configuration = HTTPClient.Configuration()
    configuration.timeout.connect = .seconds(5)
    configuration.connectionPool.retryConnectionEstablishment = false
    configuration.redirectConfiguration = .disallow
    return HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
  }()

  /// The agent's warning in its last answer; nil if there was none.
  package static var warning: String? { lastWarning.withLock { $0 } }
  private static let lastWarning = Mutex<String?>(nil)

  package init(_ directory: DataDirectory, reportDelay: (@Sendable (String) -> Void)? = nil) {
    self.directory = directory
    self.reportDelay = reportDelay
  }

  /// Sends a request and decodes the answer.
  /// - Throws: `APIError` if the agent refuses, `NotRunning`, or `Failure` if access to the socket
  ///   is denied or the request times out.
  @discardableResult
  package func call<Answer>(_ route: Route<some Any, Answer>, timeout: Duration = .seconds(30))
    async throws -> Answer
  {
    try await call(route, as: Answer.self, timeout: timeout)
  }

  /// Does the same for another form of the answer, such as its text.
  package func call<Form: Decodable>(
    _ route: Route<some Any, some Any>, as type: Form.Type, timeout: Duration = .seconds(30)
  ) async throws -> Form {
    let response = try await execute(route, timeout: timeout)
    let body: ByteBuffer
    do {
      body = try await response.body.collect(upTo: 64 << 20)
    } catch is NIOTooManyBytesError {
      throw Failure("the agent's answer is larger than 64 MiB")
    } catch {
      throw notRunning
    }
    return try route.decode(Array(buffer: body), as: type)
  }

  /// Sends a command that appends events. Retries temporary failures with the same body, and
  /// therefore the same command id.
  /// - Throws: the errors of `call`; after `timeout`, the last one.
  package func append<Answer>(_ route: Route<some Any, Answer>, timeout: Duration) async throws
    -> Answer
  {
    let clock = ContinuousClock()
    let end = clock.now.advanced(by: timeout)
    let delayReport = startDelayReport()
    defer { delayReport.cancel() }
    while true {
      let left = max(clock.now.duration(to: end), .milliseconds(100))
      do {
        return try await call(route.with(.timeout, left), timeout: left + .seconds(5))
      } catch let error as APIError where error.exitCode.mayPass && error.code != .budget {
        guard clock.now.advanced(by: .milliseconds(200)) < end else { throw error }
        try await clock.sleep(for: .milliseconds(200))
      }
    }
  }

  /// Starts a task that reports after two seconds why a command waits for a leader. Cancel it once
  /// the answer arrives.
  package func startDelayReport() -> Task<Void, any Error> {
    Task { [report = reportDelay] in
      guard let report else { return }
      try await Task.sleep(for: .seconds(2))
      let words = try await call(API.waiting)
      if !words.isEmpty, !Task.isCancelled { report(words) }
    }
  }

  /// Calls `line` with each line of the answer as it arrives, without its newline. `timeout`
  /// limits the wait for the start of the answer.
  /// - Throws: the errors of `call` and of `line`; `NotRunning` if the agent ends meanwhile.
  package func stream(
    _ route: Route<some Any, ProgressLine>, timeout: Duration, line: ([UInt8]) async throws -> Void
  ) async throws {
    let response = try await execute(route, timeout: timeout)
    var buffer: [UInt8] = []
    var chunks = response.body.makeAsyncIterator()
    while true {
      let chunk: ByteBuffer?
      do {
        chunk = try await chunks.next()
      } catch {
        throw notRunning
      }
      guard let chunk else { break }
      buffer += Array(buffer: chunk)
      while let end = buffer.firstIndex(of: UInt8(ascii: "\n")) {
        try await line(Array(buffer[..<end]))
        buffer.removeFirst(end + 1)
      }
    }
    if !buffer.isEmpty { try await line(buffer) }
  }

  private func execute(
    _ route: Route<some Any, some Any>, timeout: Duration
  ) async throws -> HTTPClientResponse {
    try checkSocket()
    var request = HTTPClientRequest(
      url: "http+unix://\(percentEncoded(directory.socket))\(route.target)")
    request.method = route.method
    request.headers.add(name: "muster-user", value: Self.user)
    request.headers.add(name: "muster-warn", value: "1")
    if case let body = try route.encodedBody(), !body.isEmpty {
      request.headers.add(name: "content-type", value: "application/json")
      request.body = .bytes(ByteBuffer(bytes: body))
    }
    let response: HTTPClientResponse
    do {
      response = try await Self.client.execute(
        request, timeout: .nanoseconds(Int64(clamping: timeout.nanoseconds)))
    } catch let error as HTTPClientError where error == .deadlineExceeded {
      throw Failure(
        "timed out: the agent on \(directory.path) did not answer in time; the command may still "
          + "take effect", .timedOut)
    } catch {
      throw notRunning
    }
    let warning = response.headers.first(name: "muster-warning")
    Self.lastWarning.withLock { $0 = warning }
    guard (200..<300).contains(response.status.code) else {
      let data = try await response.body.collect(upTo: 1 << 20)
      if let error = try? JSONDecoder().decode(APIError.self, from: data) { throw error }
      throw Failure("the agent answered \(response.status): \(String(buffer: data))")
    }
    return response
  }

  /// Distinguishes a lack of permission from an agent that is not running.
  private func checkSocket() throws {
    if access(directory.socket, R_OK | W_OK) == 0 { return }
    guard errno == EACCES || errno == EPERM else { throw notRunning }
    throw Failure(
      "no right to open \(directory.socket): only root and the agent's owner may; "
        + "run the command as one of them (sudo muster ...)")
  }

  private var notRunning: NotRunning { NotRunning(directory: directory) }

  /// The user who runs the command, for the actor of events.
  package static var user: String {
    if let entry = getpwuid(getuid()), let name = entry.pointee.pw_name {
      return String(cString: name)
    }
    return "uid\(getuid())"
  }
}

extension CommandID {
  /// Returns a new id from the current time and random bits.
  package static func generate() -> CommandID {
    CommandID(at: .now, random: (Random.number(), Random.number()))
  }
}
