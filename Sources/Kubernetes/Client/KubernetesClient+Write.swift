package import Basics
import Platform
package import Rules

extension KubernetesClient {
  /// How often `update` reads an object that others keep changing.
  private static let updateAttempts = 5

  /// Carries out a write.
  /// - Throws: `RefusedRequest`, or why no API server answers.
  @discardableResult
  package func perform(_ write: ObjectWrite) async throws -> WriteOutcome {
    do {
      let answer = try await transport.send(ObjectRequest(write))
      guard case .requireUnchanged = write.verb else { return .done }
      return try Self.isSameVersion(answer, as: write.object) ? .done : .outdated
    } catch let refusal as RefusedRequest {
      guard let outcome = write.verb.outcome(of: refusal) else { throw refusal }
      return outcome
    }
  }

  private static func isSameVersion<Object: APIObject>(_ answer: [UInt8], as object: Object) throws
    -> Bool
  {
    try JSONText(answer[...]).decode(Object.self).metadata.resourceVersion
      == object.metadata.resourceVersion
  }

  /// Returns the warnings that a write would get; nil if there are none. It changes nothing.
  package func warnings(about write: ObjectWrite) async throws -> String? {
    var request = try ObjectRequest(write)
    request.parameters["dryRun"] = "All"
    request.failsOnWarning = true
    do {
      _ = try await transport.send(request)
      return nil
    } catch let refusal as RefusedRequest where refusal.status == RefusedRequest.warned {
      return refusal.description
    }
  }

  /// Gives up the fields of an object that muster has created, except for one annotation. Otherwise
  /// the next server-side apply of Helm or Flux conflicts with muster. An object without any
  /// manager would get one for all its fields.
  package func releaseFields(of object: some APIObject, except annotation: String) async throws {
    let kind = type(of: object).kind
    var request = ObjectRequest(
      kind: kind, namespace: object.metadata.namespace, name: object.metadata.name)
    let annotations = JSONValue(fields: ["f:\(annotation)": [:]])
    let manager: JSONValue = [
      "manager": "muster", "operation": "Update", "apiVersion": .string(kind.apiVersion),
      "fieldsType": "FieldsV1", "fieldsV1": ["f:metadata": ["f:annotations": annotations]],
    ]
    request.method = .patch
    request.body = ["metadata": ["managedFields": [manager]]]
    _ = try await transport.send(request)
  }

  /// Reads an object and changes it. Does nothing if there is none.
  package func update<Object: APIObject>(
    _ type: Object.Type, named name: String, _ edit: (inout Object) -> Void
  ) async throws {
    for _ in 0..<Self.updateAttempts {
      guard let old = try await get(type, named: name) else { return }
      var new = old
      edit(&new)
      guard new != old else { return }
      if try await perform(ObjectWrite(.update(from: old), new)) == .done { return }
    }
    throw Failure("others keep changing the \(Object.kind.name) \(name)")
  }
}

extension ObjectWrite.Verb {
  /// Returns what a refusal means if it is no failure.
  fileprivate func outcome(of refusal: RefusedRequest) -> WriteOutcome? {
    switch (self, refusal.status) {
    case (.create, RefusedRequest.conflict): .done
    case (.create, _): nil
    case (.evict, RefusedRequest.tooManyRequests): .postponed
    case (.delete, RefusedRequest.notFound), (.deleteByForce, RefusedRequest.notFound): .done
    case (.evict, RefusedRequest.notFound): .done
    case (_, RefusedRequest.notFound), (_, RefusedRequest.conflict): .outdated
    default: nil
    }
  }
}

private struct DeleteOptions: Encodable {
  var preconditions: [String: String]
  var gracePeriodSeconds: Int?

  init(_ metadata: ObjectMetadata) {
    let known = ["uid": metadata.uid, "resourceVersion": metadata.resourceVersion]
    preconditions = known.filter { !$0.value.isEmpty }
  }

  /// For a deletion in which the server first changes the pod. A version could stop that halfway.
  init(anyVersionOf pod: ObjectMetadata, gracePeriodSeconds: Int? = nil) {
    preconditions = ["uid": pod.uid]
    self.gracePeriodSeconds = gracePeriodSeconds
  }
}

private struct Eviction: Encodable {
  let apiVersion = "policy/v1"
  let kind = "Eviction"
  var metadata = ObjectMetadata()
  var deleteOptions: DeleteOptions

  init(of pod: ObjectMetadata) {
    metadata.name = pod.name
    deleteOptions = DeleteOptions(anyVersionOf: pod)
  }
}

extension ObjectRequest {
  fileprivate init(_ write: ObjectWrite) throws {
    let metadata = write.object.metadata
    self.init(kind: type(of: write.object).kind, namespace: metadata.namespace, name: metadata.name)
    switch write.verb {
    case .requireUnchanged:
      method = .get
    case .create:
      var object = try JSONValue(encoding: write.object)
      object["apiVersion"] = .string(kind.apiVersion)
      object["kind"] = .string(kind.name)
      method = .post
      name = ""
      body = object
    case .update(let old):
      method = .patch
      body = try Self.patch(from: old, to: write.object)
    case .updateStatus(let old):
      method = .patch
      subresource = "status"
      body = try Self.patch(from: old, to: write.object)
    case .delete:
      method = .delete
      body = try JSONValue(encoding: DeleteOptions(metadata))
    case .deleteByForce:
      method = .delete
      body = try JSONValue(encoding: DeleteOptions(anyVersionOf: metadata, gracePeriodSeconds: 0))
    case .evict:
      method = .post
      subresource = "eviction"
      body = try JSONValue(encoding: Eviction(of: metadata))
    }
  }

  private static func patch(from old: any APIObject, to new: any APIObject) throws -> JSONValue {
    var patch = try JSONValue(encoding: old).patch(to: JSONValue(encoding: new))
    let version = old.metadata.resourceVersion
    if !version.isEmpty { patch["metadata"]["resourceVersion"] = .string(version) }
    return patch
  }
}

extension JSONValue {
  /// Creates the JSON of a value.
  package init(encoding value: some Encodable) throws {
    self = try JSON.decode(Self.self, JSON.encode(value))
  }
}
