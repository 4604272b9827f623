import AsyncHTTPClient
package import Basics
import Membership
import NIOCore
import NIOHTTP1
import Platform

/// Sends requests over an `APIConnection`.
package struct HTTPTransport: APITransport {

  /// How long the beginning of an answer may take, and all of it.
  private static let headLimit = TimeAmount.seconds(5)
  private static let bodyLimit = Duration.seconds(30)
  private static let largestBody = 64 << 20

  /// A component of a node, with whose rights the node may act.
  package enum Identity: Sendable {
    case kubelet(node: String)
    case kubeProxy
  }

  private let connection: APIConnection
  private let identity: Identity?
  private let servers: @Sendable () async -> [Address]

  /// - Parameters:
  ///   - identity: nil for that of the connection.
  ///   - servers: returns where API servers or a proxy to them are, the best first.
  package init(
    _ connection: APIConnection, as identity: Identity? = nil,
    servers: @escaping @Sendable () async -> [Address]
  ) {
    self.connection = connection
    self.identity = identity
    self.servers = servers
  }

  package func send(_ request: ObjectRequest) async throws -> [UInt8] {
    try await execute(request) { try await Self.collect($0) }
  }

  package func stream(_ request: ObjectRequest, to handle: ([UInt8]) throws -> Void) async throws {
    try await execute(request) { body in
      var line: [UInt8] = []
      for try await buffer in body {
        var rest = Array(buffer: buffer)[...]
        while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
          try handle(line + rest[..<end])
          line = []
          rest = rest[(end + 1)...]
        }
        line += rest
        guard line.count < Self.largestBody else {
          throw Failure("the API server sent too large an object")
        }
      }
    }
  }

  private func execute<Value>(
    _ request: ObjectRequest, read: (HTTPClientResponse.Body) async throws -> Value
  ) async throws -> Value {
    let session = try connection.session(toOneOf: await servers())
    let message = try message(for: request, in: session)
    do {
      let response = try await session.http.execute(message, timeout: Self.headLimit)
      guard (200..<300).contains(response.status.code) else {
        // The status code is the refusal. The body only adds its words.
        let status = try? JSON.decode(RefusedRequest.Status.self, await Self.collect(response.body))
        throw RefusedRequest(status: response.status.code, words: status?.message)
      }
      if request.failsOnWarning, response.headers.contains(name: "warning") {
        throw RefusedRequest(warnings: response.headers["warning"])
      }
      return try await read(response.body)
    } catch let refusal as RefusedRequest {
      if refusal.status == RefusedRequest.unauthorized {
        connection.credentials.discard(session.identity)
      } else if refusal.status >= RefusedRequest.serverError {
        await connection.check(session)
      }
      throw refusal
    } catch {
      if !Task.isCancelled { await connection.check(session) }
      throw error
    }
  }

  private func message(for request: ObjectRequest, in session: APIConnection.Session) throws
    -> HTTPClientRequest
  {
    var message = session.request(request.target)
    message.method = HTTPMethod(rawValue: request.method.rawValue)
    message.headers.add(
      name: "accept", value: request.acceptedType)
    switch identity {
    case .kubelet(let node):
      message.headers.add(name: "impersonate-user", value: "system:node:\(node)")
      message.headers.add(name: "impersonate-group", value: "system:nodes")
    case .kubeProxy: message.headers.add(name: "impersonate-user", value: "system:kube-proxy")
    case nil: break
    }
    if let body = request.body {
      let type = request.method == .patch ? "application/merge-patch+json" : "application/json"
      message.headers.add(name: "content-type", value: type)
      message.body = .bytes(ByteBuffer(bytes: try JSON.encode(body)))
    }
    return message
  }

  private static func collect(_ body: HTTPClientResponse.Body) async throws -> [UInt8] {
    try await withThrowingTaskGroup(of: [UInt8].self) { race in
      race.addTask {
        do {
          return Array(buffer: try await body.collect(upTo: largestBody))
        } catch is NIOTooManyBytesError {
          throw AnswerTooLarge()
        }
      }
      race.addTask {
        try await Task.sleep(for: bodyLimit)
        throw AnswerTooLarge()
      }
      defer { race.cancelAll() }
      return try await race.next() ?? []
    }
  }
}
