import Basics
import Kubernetes
import Rules

/// The objects of a `FakeAPIServer` as JSON, with their history.
struct FakeStore: Sendable {
  private struct Revision {
    var kind: ObjectKind
    var old: JSONValue?
    var new: JSONValue?
  }

  /// By their resources, since several types may stand for one.
  private var objects: [String: [String: JSONValue]] = [:]
  private var history: [Revision] = []

  var version: Int { history.count }

  var all: [String: JSONValue] {
    objects.reduce(into: [:]) { all, entry in
      for (name, object) in entry.value { all["\(entry.key) \(name)"] = object }
    }
  }

  subscript(kind: ObjectKind, fullName: String) -> JSONValue? {
    get { objects[kind.resource]?[fullName] }
    set {
      let next = JSONValue.string(String(version + 1))
      var revision = Revision(kind: kind, old: self[kind, fullName], new: newValue)
      revision.old?["metadata"]["resourceVersion"] = next
      revision.new?["metadata"]["resourceVersion"] = next
      if revision.new?["metadata"]["uid"] == .null { revision.new?["metadata"]["uid"] = next }
      objects[kind.resource, default: [:]][fullName] = revision.new
      history.append(revision)
    }
  }

  /// Gives an object a new version.
  mutating func touch(_ kind: ObjectKind, _ fullName: String) {
    if let object = self[kind, fullName] { self[kind, fullName] = object }
  }

  mutating func answer(_ request: ObjectRequest) throws -> JSONValue {
    let body = request.body ?? .null
    let existing = self[request.kind, request.fullName]
    if request.verb == "list" { return page(for: request) }
    if request.verb == "create" {
      guard existing == nil else { throw RefusedRequest(status: 409, words: "it exists") }
      self[request.kind, request.fullName] = body
      return body
    }
    guard let existing else { throw RefusedRequest(status: 404, words: "it does not exist") }
    if request.verb == "get" { return existing }

    let options = request.verb == "evict" ? body["deleteOptions"] : body
    let expected = request.verb == "update" ? body["metadata"] : options["preconditions"]
    for key in ["uid", "resourceVersion"] where expected[key] != .null {
      guard expected[key] != existing["metadata"][key] else { continue }
      throw RefusedRequest(status: 409, words: "it has changed")
    }
    var new: JSONValue?
    if request.verb == "update" {
      var patch = body.fields
      patch[request.subresource == "status" ? "spec" : "status"] = nil
      new = existing.merged(with: JSONValue(fields: patch))
    } else if request.kind == Pod.kind, options["gracePeriodSeconds"] != .number(0) {
      // The pod stays until the test, as its kubelet, removes it.
      new = existing
      new?["metadata"]["deletionTimestamp"] = .string("2027-01-15T08:00:30Z")
    }
    self[request.kind, request.fullName] = new
    return new ?? existing
  }

  func page(for request: ObjectRequest) -> JSONValue {
    let all = objects[request.kind.resource, default: [:]].sorted { $0.key < $1.key }
    let start = request.parameters["continue"] ?? ""
    let rest = all.filter { $0.key >= start && request.selects($0.value) }
    let size = Int(request.parameters["limit"] ?? "") ?? .max
    var page = JSONValue(fields: ["items": .array(rest.prefix(size).map(\.value))])
    page["metadata"]["resourceVersion"] = .string(String(version))
    page["metadata"]["continue"] = .string(rest.dropFirst(size).first?.key ?? "")
    return page
  }

  func events(for request: ObjectRequest, after version: Int) -> [JSONValue] {
    history[version...].filter { $0.kind.resource == request.kind.resource }.compactMap {
      revision in
      if let new = revision.new, request.selects(new) {
        return JSONValue(fields: [
          "type": .string(revision.old == nil ? "ADDED" : "MODIFIED"), "object": new,
        ])
      }
      guard let old = revision.old, request.selects(old) else { return nil }
      return JSONValue(fields: ["type": .string("DELETED"), "object": old])
    }
  }
}

extension ObjectRequest {
  fileprivate func selects(_ object: JSONValue) -> Bool {
    func matches(_ selector: String, _ value: (Substring) -> JSONValue) -> Bool {
      parameters[selector, default: ""].split(separator: ",").allSatisfy { term in
        let key = term.prefix { $0 != "=" }
        return term == "\(key)=\(value(key).text)"
      }
    }
    return (namespace.isEmpty || object["metadata"]["namespace"].text == namespace)
      && matches("labelSelector") { object["metadata"]["labels"][String($0)] }
      && matches("fieldSelector") { $0.split(separator: ".").reduce(object) { $0[String($1)] } }
  }
}
