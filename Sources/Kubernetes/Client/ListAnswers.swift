// Reads the pages of a list and the lines of a watch. An object that cannot be read fails alone.

import Platform
import Rules

/// The fields by which an object is named, watched and deleted.
private struct Identity: Decodable {
  var name: String
  var namespace: String?
  var uid: String?
  var resourceVersion: String
  var deletionTimestamp: String?
}

extension APIObject {
  /// Returns an object, or only its identity if the rest cannot be read.
  fileprivate static func read(_ text: JSONText) throws -> (object: Self, isReadable: Bool) {
    if let object = try? text.decode(Self.self) { return (object, true) }
    let identity = try text["metadata"].decode(Identity.self)
    var object = Self(named: identity.name, in: identity.namespace ?? "")
    object.metadata.uid = identity.uid ?? ""
    object.metadata.resourceVersion = identity.resourceVersion
    object.metadata.deletionTimestamp = identity.deletionTimestamp
    return (object, false)
  }
}

extension KubernetesClient.Page {
  private struct Head: Decodable {
    var resourceVersion: String
    var `continue`: String?
  }

  private struct Body: Decodable {
    var metadata: Head
    var items: [Object]?
  }

  init(answer: [UInt8]) throws {
    let text = JSONText(answer[...])
    let whole = try? JSON.decode(Body.self, answer)
    guard let head = whole?.metadata ?? (try? text["metadata"].decode(Head.self)) else {
      throw Failure("the API server's answer is no list")
    }
    self.init(
      objects: whole?.items ?? [], next: head.continue == "" ? nil : head.continue,
      version: head.resourceVersion)
    guard whole == nil else { return }
    // A list that is cut off must not count as a shorter one.
    guard !text["items"].bytes.isEmpty else { throw Failure("the API server's list is cut off") }
    for item in text["items"].elements {
      let (object, isReadable) = try Object.read(item)
      if isReadable { objects.append(object) } else { unreadable.append(object) }
    }
  }
}

/// One line of a watch.
struct WatchEvent<Object: APIObject> {
  private struct Body: Decodable {
    var type: String
    var object: Object
  }

  let type: String
  let object: Object
  private(set) var isReadable = true

  /// - Throws: `RefusedRequest` if the server ends the watch with an error.
  init(line: [UInt8]) throws {
    if let body = try? JSON.decode(Body.self, line), body.type != "ERROR" {
      type = body.type
      object = body.object
      return
    }
    let text = JSONText(line[...])
    type = try text["type"].decode(String.self)
    guard type != "ERROR" else {
      let status = try text["object"].decode(RefusedRequest.Status.self)
      throw RefusedRequest(status: status.code ?? RefusedRequest.serverError, words: status.message)
    }
    (object, isReadable) = try Object.read(text["object"])
  }
}
