import Basics
import Membership
import Platform
package import Rules

/// Reads, watches and writes objects. Commands call it; what lasts is a `Controller`.
package struct KubernetesClient: Sendable {
  /// A part of a list.
  package struct Page<Object: APIObject>: Sendable {
    package var objects: [Object]
    /// The objects of which only the identity can be read.
    var unreadable: [Object] = []
    /// Names the next page; nil after the last.
    package var next: String?
    var version: String
  }

  package static let pageSize: Int = 200
  /// The server ends each watch after this time.
  static let watchTimeout = Duration.seconds(240)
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
      return try JSONText(await transport.send(request)[...]).decode(Object.self)
    } catch let refusal as RefusedRequest where refusal.status == RefusedRequest.notFound {
      return nil
    }
  }

  /// Returns a subresource of a pod as it is, like `log` or `proxy/PATH`.
  package func read(
    _ subresource: String, ofPod name: String, in namespace: String, parameters: [String: String]
  ) async throws -> [UInt8] {
    var request = ObjectRequest(kind: Pod.kind, namespace: namespace, name: name)
    request.subresource = subresource
    request.parameters = parameters
    return try await transport.send(request)
  }

  /// Returns the objects that match a query. A list across namespaces leaves out what cannot be
  /// read, so that one namespace stops no command for the others.
  package func list<Object>(_ query: ObjectQuery<Object>) async throws -> [Object] {
    let all = try await allPages(of: query)
    if let odd = all.unreadable.first(where: { $0.metadata.namespace == query.erased.namespace }) {
      throw Failure("muster cannot read the \(Object.kind.name) \(quoted(odd.fullName))")
    }
    return all.objects
  }

  /// Returns them as the cache would have them, with those that cannot be read.
  package func objectList<Object>(_ query: ObjectQuery<Object>) async throws -> ObjectList<Object> {
    let all = try await allPages(of: query)
    return ObjectList(all.objects, unreadable: all.unreadable)
  }

  /// Returns a part of them, which is smaller than `size` where the objects are large.
  /// - Parameter start: `next` of the page before; nil for the first.
  package func page<Object>(
    of query: ObjectQuery<Object>, from start: String?, size: Int = pageSize,
    onlyMetadata: Bool = false
  ) async throws -> Page<Object> {
    var request = ObjectRequest(listing: query.erased)
    request.parameters["limit"] = String(size)
    request.parameters["continue"] = start
    request.wantsOnlyMetadata = onlyMetadata
    do {
      return try Page(answer: await transport.send(request))
    } catch is AnswerTooLarge where size > 1 {
      return try await page(
        of: query, from: start, size: max(1, size / 8), onlyMetadata: onlyMetadata)
    }
  }

  private func allPages<Object>(of query: ObjectQuery<Object>) async throws -> Page<Object> {
    var all = try await page(of: query, from: nil)
    var count = all.objects.count
    while let next = all.next {
      let page = try await page(of: query, from: next, size: min(2 * count + 1, Self.pageSize))
      all.objects += page.objects
      all.unreadable += page.unreadable
      all.next = page.next
      count = page.objects.count
    }
    return all
  }

  /// Reports a list, and again after each change, until that fails or the task is cancelled.
  /// - Parameter report: also learns whether the change is in a field that matters.
  func follow<Object>(
    _ query: ObjectQuery<Object>, clock: any ServiceClock,
    _ report: (ObjectList<Object>, _ isNews: Bool) -> Void
  ) async throws {
    var first = try await allPages(of: query)
    var list = ObjectList(exchange(&first.objects, with: []), unreadable: first.unreadable)
    var version = first.version
    report(list, true)

    var request = ObjectRequest(listing: query.erased)
    request.parameters["watch"] = "1"
    request.parameters["allowWatchBookmarks"] = "1"
    request.parameters["timeoutSeconds"] = String(Self.watchTimeout.wholeSeconds)
    repeat {
      request.parameters["resourceVersion"] = version
      try await transport.stream(request) { line in
        let event = try WatchEvent<Object>(line: line)
        version = event.object.metadata.resourceVersion
        guard event.type != "BOOKMARK" else { return }
        let isNews =
          event.type != "MODIFIED" || !event.isReadable
          || event.object.isNews(after: list[event.object.fullName])
        list[event.object.fullName] = event.type == "DELETED" ? nil : event.object
        if !event.isReadable, event.type != "DELETED" { list.markUnreadable(event.object) }
        report(list, isNews)
      }
    } while await clock.sleep(Self.pauseBetweenWatches)
  }

}
