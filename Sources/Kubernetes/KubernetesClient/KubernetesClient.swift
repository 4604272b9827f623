package import KubernetesObjects
import Platform

/// Reads, watches and writes objects. Commands call it; what lasts is a `Controller`.
package struct KubernetesClient: Sendable {
  /// A part of a list.
  package struct Page<Object: APIObject>: Sendable {
    package var objects: [Object]
    /// Names the next page; nil after the last.
    package var next: String?
    var version: String
  }

  private struct ListBody<Object: Decodable>: Decodable {
    struct Head: Decodable {
      var resourceVersion: String
      var `continue`: String?
    }

    var metadata: Head
    var items: [Object]?
  }

  private struct WatchEvent<Object: Decodable>: Decodable {
    var type: String
    var object: Object
  }

  private struct Ignored: Decodable {}

  /// The server ends each watch after this time.
  static let watchSeconds: Int64 = 240
  /// A server that shuts down ends every watch at once.
  private static let pauseBetweenWatches = Duration.milliseconds(200)

  let transport: any APITransport

  package init(_ transport: any APITransport) { self.transport = transport }

  /// Returns an object; nil if there is none.
  package func get<Object: APIObject>(
    _ type: Object.Type, named name: String, in namespace: String = ""
  ) async throws -> Object? {
    let request = ObjectRequest(kind: Object.kind, namespace: namespace, name: name)
    do {
      return try JSON.decode(Object.self, await transport.send(request))
    } catch let refusal as RefusedRequest where refusal.status == RefusedRequest.notFound {
      return nil
    }
  }

  /// Returns the objects that match a query.
  package func list<Object>(_ query: ObjectQuery<Object>) async throws -> [Object] {
    try await allPages(of: query).objects
  }

  /// Returns a part of them.
  /// - Parameter start: `next` of the page before; nil for the first.
  package func page<Object>(
    of query: ObjectQuery<Object>, from start: String?, size: Int = 200, onlyMetadata: Bool = false
  ) async throws -> Page<Object> {
    var request = ObjectRequest(listing: query.erased)
    request.parameters["limit"] = String(size)
    request.parameters["continue"] = start
    request.wantsOnlyMetadata = onlyMetadata
    let bytes = try await transport.send(request)
    let body: ListBody<Object>
    do {
      body = try JSON.decode(ListBody<Object>.self, bytes)
    } catch {
      let isList = (try? JSON.decode(ListBody<Ignored>.self, bytes)) != nil
      throw isList ? error : Failure("the API server's answer is no list")
    }
    let next = body.metadata.continue == "" ? nil : body.metadata.continue
    return Page(objects: body.items ?? [], next: next, version: body.metadata.resourceVersion)
  }

  private func allPages<Object>(of query: ObjectQuery<Object>) async throws -> Page<Object> {
    var all = try await page(of: query, from: nil)
    while let next = all.next {
      let page = try await page(of: query, from: next)
      all.objects += page.objects
      all.next = page.next
    }
    return all
  }

  /// Reports a list, and again after each change, until that fails or the task is cancelled.
  func follow<Object>(
    _ query: ObjectQuery<Object>, clock: any ServiceClock, _ report: (ObjectList<Object>) -> Void
  ) async throws {
    var first = try await allPages(of: query)
    var list = ObjectList(exchange(&first.objects, with: []))
    var version = first.version
    report(list)

    var request = ObjectRequest(listing: query.erased)
    request.parameters["watch"] = "1"
    request.parameters["allowWatchBookmarks"] = "1"
    request.parameters["timeoutSeconds"] = String(Self.watchSeconds)
    repeat {
      request.parameters["resourceVersion"] = version
      try await transport.stream(request) { line in
        let event: WatchEvent<Object> = try Self.event(in: line)
        version = event.object.metadata.resourceVersion
        guard event.type != "BOOKMARK" else { return }
        list[event.object.fullName] = event.type == "DELETED" ? nil : event.object
        report(list)
      }
    } while await clock.sleep(Self.pauseBetweenWatches)
  }

  private static func event<Object>(in line: [UInt8]) throws -> WatchEvent<Object> {
    let result = Result { try JSON.decode(WatchEvent<Object>.self, line) }
    if case .success(let event) = result, event.type != "ERROR" { return event }
    let error = try JSON.decode(WatchEvent<RefusedRequest.Status>.self, line)
    guard error.type == "ERROR" else { return try result.get() }
    throw RefusedRequest(
      status: error.object.code ?? RefusedRequest.serverError, words: error.object.message)
  }
}
