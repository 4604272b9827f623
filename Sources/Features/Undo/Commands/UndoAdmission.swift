// An undo writes past the API servers, so the command has to ask the policies, quotas and webhooks.

import Basics
import Membership
import NodeKit
import Platform
import UndoFeature

/// Kubernetes's consent to the objects of an undo.
struct UndoAdmission {
  private let kubectl: LiveKubectl
  private let usage: [QuotaUsage]

  /// Returns nil if the plan has nothing to ask about.
  /// - Throws: `Failure` unless Kubernetes would let the objects be created now.
  init?(
    of plan: UndoPlan, _ target: UndoTarget, _ archive: ArchiveReader, in directory: DataDirectory
  ) async throws {
    guard !plan.keys.isEmpty else { return nil }
    let asked = Set(plan.keysForAdmission)
    let counted = Set(plan.keysForQuotas)
    let stored = try target.objects(at: target.then, in: archive)
      .filter { asked.contains($0.change.key) || counted.contains($0.change.key) }.loaded()
    let decoder = try ObjectDecoder(directory)
    kubectl = try await LiveKubectl(directory, programs: decoder.programs)
    var items: [JSONValue] = []
    var usage: [QuotaUsage] = []
    for (object, decoded) in zip(stored, try await decoder.decode(stored)) {
      guard let decoded else {
        let reason = decoder.whyUnreadable(object)
        throw Self.refusal(Failure("nothing was changed: \(object.key): \(reason)", .refused))
      }
      if asked.contains(object.key) { items.append(Self.asNew(decoded, at: object.key)) }
      if counted.contains(object.key) { usage.append(QuotaUsage(of: decoded, at: object.key)) }
    }
    self.usage = usage
    do {
      try await createInDryRun(items)
      _ = try await chargedQuotas()
    } catch let error as Failure {
      throw Self.refusal(error)
    }
  }

  /// Adds the objects to the status of their quotas, as an API server does before it creates one.
  /// Kubernetes would otherwise offer their share to others until its next count, minutes later.
  func chargeQuotas() async throws {
    do {
      for quota in try await chargedQuotas() {
        let metadata = quota["metadata"]
        let path =
          "/api/v1/namespaces/\(metadata["namespace"].text)/resourcequotas/\(metadata["name"].text)"
        _ = try await kubectl.run(
          ["replace", "--raw", path + "/status", "-f", "-"], input: quota.line)
      }
    } catch let error as Failure {
      throw Self.refusal(error)
    }
  }

  private func chargedQuotas() async throws -> [JSONValue] {
    guard !usage.isEmpty else { return [] }
    let quotas = try await kubectl.json(["get", "--raw", "/api/v1/resourcequotas"])["items"]
    return try quotas.elements.compactMap(usage.charged)
  }

  private func createInDryRun(_ items: [JSONValue]) async throws {
    guard !items.isEmpty else { return }
    let list: JSONValue = ["apiVersion": "v1", "kind": "List", "items": .array(items)]
    let text = String(decoding: try JSONText(encoding: list).bytes, as: UTF8.self)
    let words = ["create", "--dry-run=server", "--validate=false", "-o", "name", "-f", "-"]
    _ = try await kubectl.run(words, input: text, limit: ProgramOptions.longTimeout.limit)
  }

  /// Kubernetes refuses some fields in a new object, although it has stored them itself.
  private static func asNew(_ object: JSONValue, at key: ObjectKey) -> JSONValue {
    var object = object
    if key.parts.resource == "jobs" { object["spec"]["manualSelector"] = true }
    if key.parts.resource == "pods" { object["spec"]["ephemeralContainers"] = .null }
    return object
  }

  private static func refusal(_ error: Failure) -> Failure {
    Failure(error.message + "\nTo bring it back all the same, add --force", error.exitCode)
  }
}
