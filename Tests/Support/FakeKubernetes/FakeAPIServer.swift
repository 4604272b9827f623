package import Basics
package import Kubernetes
package import Platform
package import Rules

/// An API server in memory, which can refuse, delay and conflict.
///
/// It describes each request as `VERB RESOURCE NAME`, like `update nodes n1` or `list pods`. The
/// verbs are get, list, watch, create, update, delete and evict. The name has no namespace.
package final class FakeAPIServer: APITransport {
  /// What happens to a request in place of the usual.
  package enum Fault: Equatable, Sendable {
    case refuse(String, status: UInt = 403)
    /// The request waits until the fault is gone. So do the events of a watch.
    case delay
    /// Another writer changes the object just before.
    case conflict
    case unreachable
  }

  private struct Unreachable: Error {}

  private let store = Shared(FakeStore())
  private let faults = Shared<[String: Fault]>([:])
  private let log = Shared<[String]>([])
  private let watchCount = Shared(0)
  private let changes = VersionSignal()

  package init() {}

  // MARK: For the test

  /// The descriptions of all requests so far.
  package var requests: [String] { log.value }

  /// The requests that tried to change something.
  package var writes: [String] {
    requests.filter { !["get", "list", "watch"].contains(where: $0.hasPrefix) }
  }

  /// In bytes.
  package let largestAnswer = Shared(Int.max)

  /// All objects, by names like `pods shop/web`.
  package var all: [String: JSONValue] { store.value.all }

  package var openWatches: Int { watchCount.value }

  /// Sets the fault of all requests whose description begins with a text; nil ends it.
  package func set(_ fault: Fault?, for requests: String) {
    faults.withLock { $0[requests] = fault }
    changes.raise()
  }

  /// Creates or replaces an object, as another client would.
  /// - Parameter more: JSON with further fields, which its type may lack.
  package func put<Object: APIObject>(_ object: Object, with more: String = "{}") throws {
    let fields = try JSONText(ArraySlice(more.utf8)).decode(JSONValue.self)
    let json = try JSONValue(encoding: object).merged(with: fields)
    store.withLock { $0[Object.kind, object.fullName] = json }
    changes.raise()
  }

  /// Changes an existing object, as another client would.
  package func edit<Object: APIObject>(
    _ type: Object.Type, _ fullName: String, _ change: (inout Object) -> Void
  ) throws {
    guard var object = self[type, fullName] else { throw Failure("there is no \(fullName)") }
    change(&object)
    try put(object)
  }

  /// Deletes an object, as another client would.
  package func remove<Object: APIObject>(_ type: Object.Type, _ fullName: String) {
    store.withLock { $0[Object.kind, fullName] = nil }
    changes.raise()
  }

  /// The object with a full name like `default/web`.
  package subscript<Object: APIObject>(type: Object.Type, fullName: String) -> Object? {
    try? JSON.decode(type, JSON.encode(json(of: type, fullName)))
  }

  /// Returns the readable objects that match a query, sorted by their full names.
  package func objects<Object>(_ query: ObjectQuery<Object>) throws -> [Object] {
    let page = store.value.page(for: ObjectRequest(listing: query.erased))
    return try page["items"].elements.map { try JSON.encode($0) }.compactMap {
      try? JSON.decode(Object.self, $0)
    }
  }

  /// Returns an object with all its fields; `null` if there is none.
  package func json<Object: APIObject>(of type: Object.Type, _ fullName: String) -> JSONValue {
    store.value[Object.kind, fullName] ?? .null
  }

  // MARK: For the client

  package func send(_ request: ObjectRequest) async throws -> [UInt8] {
    log.withLock { $0.append(request.summary) }
    try await sufferFault(request)
    let answer = store.withLock { store in Result { try store.answer(request) } }
    if request.method != .get { changes.raise() }
    let bytes = try JSONText(encoding: answer.get()).bytes
    guard bytes.count <= largestAnswer.value else { throw AnswerTooLarge() }
    return Array(bytes)
  }

  package func stream(_ request: ObjectRequest, to handle: ([UInt8]) throws -> Void) async throws {
    log.withLock { $0.append(request.summary) }
    watchCount.withLock { $0 += 1 }
    defer { watchCount.withLock { $0 -= 1 } }
    var seen = Int(request.parameters["resourceVersion"] ?? "") ?? 0
    while true {
      let version = changes.version
      let store = store.value
      try await sufferFault(request)
      for event in store.events(for: request, after: seen) {
        try handle(Array(JSONText(encoding: event).bytes))
      }
      seen = store.version
      await changes.wait(above: version)
    }
  }

  private func sufferFault(_ request: ObjectRequest) async throws {
    var fault: Fault? { faults.value.first { request.summary.hasPrefix($0.key) }?.value }
    try Task.checkCancellation()
    try await changes.wait { fault != .delay }
    switch fault {
    case .refuse(let words, let status): throw RefusedRequest(status: status, words: words)
    case .unreachable: throw Unreachable()
    case .conflict: store.withLock { $0.touch(request.kind, request.fullName) }
    case .delay, nil: break
    }
  }
}

extension ObjectRequest {
  private var objectName: String { name.isEmpty ? body?["metadata"]["name"].text ?? "" : name }

  var fullName: String { namespace.isEmpty ? objectName : "\(namespace)/\(objectName)" }

  var verb: String {
    switch method {
    case .get where parameters["watch"] != nil: "watch"
    case .get: name.isEmpty ? "list" : "get"
    case .post: subresource == "eviction" ? "evict" : "create"
    case .patch: "update"
    case .delete: "delete"
    }
  }

  fileprivate var summary: String {
    [verb, kind.resource, objectName].filter { !$0.isEmpty }.joined(separator: " ")
  }
}
