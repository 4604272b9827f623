import Basics
import Platform
import Rules
import UndoFeature

/// What the undo of an edit does after its update, so that the object's owners can go on.
struct EditAftermath {
  private static let attempts = 20

  private let key: ObjectKey
  private let path: String
  private let kubectl: LiveKubectl
  private let option: String

  init(_ key: ObjectKey, at path: String, _ kubectl: LiveKubectl, option: String) {
    self.key = key
    self.path = path
    self.kubectl = kubectl
    self.option = option
  }

  /// It takes a write of its own, which may meet a controller's write of the status.
  func returnFields(toManagersOf past: JSONValue) async throws {
    try await insist(
      "its fields now belong to kubectl",
      next: "give the next helm upgrade or server-side apply --force-conflicts"
    ) { present in
      guard let object = EditUndo.withManagers(of: past, present) else { return }
      let text = String(decoding: try JSONText(encoding: object).bytes, as: UTF8.self)
      _ = try await kubectl.run(["replace", "--raw", path, "-f", "-"], input: text)
    }
  }

  /// Deletes those of some pods that still have another template, and are not ready.
  func replacePods(_ announced: [String], of stuck: StuckPods) async throws {
    let deletion = ["delete", "pod", "-n", key.parts.namespace]
    let command = "muster kubectl\(option) " + (deletion + announced).joined(separator: " ")
    try await insist("its pods may keep the edit", next: command) { set in
      // Until then, their successors would get the same template.
      guard set["status"]["observedGeneration"] == set["metadata"]["generation"] else {
        throw Failure("kube-controller-manager has not seen it yet")
      }
      let pods = try await kubectl.json(["get", "--raw", stuck.path])
      let names = stuck.names(in: pods, except: set["status"]["updateRevision"].text)
        .filter(announced.contains)
      guard !names.isEmpty else { return }
      _ = try await kubectl.run(deletion + names + ["--wait=false", "--ignore-not-found"])
    }
  }

  /// Repeats a step on the object as it is then, until it succeeds.
  private func insist(_ failure: String, next: String, _ step: (JSONValue) async throws -> Void)
    async throws
  {
    var problem = ""
    for _ in 1...Self.attempts {
      do { return try await step(try await kubectl.json(["get", "--raw", path])) } catch {
        problem = String("\(error)".trimmingPrefix("nothing was changed: "))
      }
      try await Task.sleep(for: .seconds(1))
    }
    throw Failure(
      "the edit is taken back, but \(failure) (\(problem)).\nnext: \(next)", .incomplete)
  }
}
