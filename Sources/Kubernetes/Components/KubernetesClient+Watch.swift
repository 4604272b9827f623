// Follows a list of objects: it is read once, and then only its changes come.

import AsyncHTTPClient
package import NIOCore
import NIOHTTP1
import Platform

/// An object that can be followed.
protocol WatchedObject: Decodable, Sendable {
  var metadata: KubernetesClient.Metadata { get }
}

/// What became known of a list.
enum ListChange<Item: WatchedObject> {
  case all([Item])
  case changed(Item)
  case deleted(Item)
}

extension KubernetesClient {
  /// The server ends each watch after this time. A client's `patience` must be longer.
  private static let watchSeconds: Int64 = 240
  package static let watchPatience: TimeAmount = .seconds(watchSeconds + 30)

  private struct WatchEvent<Item: Decodable>: Decodable {
    var type: String
    var object: Item
  }

  /// Reports a list and then its changes, until that fails or the task is cancelled.
  /// - Parameter path: with a query, which may be empty.
  func follow<Item>(_ path: String, _ report: (ListChange<Item>) -> Void) async throws {
    var (items, version, next): ([Item], String, String) = ([], "", "")
    repeat {
      let body = try await send(.GET, "\(path)&limit=200&continue=\(percentEncoded(next))")
      let page = try JSON.decode(ObjectList<Item>.self, body ?? [])
      guard let current = page.metadata?.resourceVersion else {
        throw Failure("the API server's answer is no list")
      }
      items += page.items ?? []
      (version, next) = (current, page.metadata?.continue ?? "")
    } while !next.isEmpty
    report(.all(items))
    items = []
    while true {
      let query = "watch=1&allowWatchBookmarks=1&timeoutSeconds=\(Self.watchSeconds)"
      try await lines(of: "\(path)&\(query)&resourceVersion=\(percentEncoded(version))") { line in
        guard let event = try? JSON.decode(WatchEvent<Item>.self, line), event.type != "ERROR"
        else {
          let status = try JSON.decode(WatchEvent<StatusObject>.self, line).object
          throw RefusedRequest(status, status: status.code ?? 500)
        }
        version = event.object.metadata.resourceVersion ?? version
        if event.type == "DELETED" {
          report(.deleted(event.object))
        } else if event.type != "BOOKMARK" {
          report(.changed(event.object))
        }
      }
      // A server that shuts down ends every watch at once.
      try await Task.sleep(for: .milliseconds(200))
    }
  }

  private func lines(of path: String, _ handle: ([UInt8]) throws -> Void) async throws {
    let response = try await http.execute(request(path), timeout: .seconds(5))
    guard response.status == .ok else { throw RefusedRequest(nil, status: response.status.code) }
    var line: [UInt8] = []
    for try await buffer in response.body {
      var rest = buffer.readableBytesView[...]
      while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
        try handle(line + rest[..<end])
        (line, rest) = ([], rest[(end + 1)...])
      }
      line += rest
      guard line.count < 16 << 20 else { throw Failure("the API server sent too large an object") }
    }
  }
}
