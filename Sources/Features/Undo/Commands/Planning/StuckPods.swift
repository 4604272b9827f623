package import Basics

/// The pods that keep a StatefulSet from returning to its earlier template. Kubernetes waits for a
/// pod to get ready before it replaces it, and one with a bad image never does.
package struct StuckPods: Sendable {
  private let set: JSONValue

  /// Returns nil unless an edit of a StatefulSet makes Kubernetes replace its pods.
  package init?(from present: JSONValue, to edited: JSONValue) {
    guard present["kind"].text == "StatefulSet", present["apiVersion"].text == "apps/v1",
      present["spec"]["template"] != edited["spec"]["template"],
      edited["spec"]["updateStrategy"]["type"].text == "RollingUpdate"
    else { return nil }
    set = edited
  }

  /// The path of the list that has its pods.
  package var path: String { "/api/v1/namespaces/\(set["metadata"]["namespace"].text)/pods" }

  /// Returns the names of its pods that are not ready.
  /// - Parameter revision: the template whose pods are left out.
  package func names(in list: JSONValue, except revision: String? = nil) -> [String] {
    let strategy = set["spec"]["updateStrategy"]["rollingUpdate"]
    let partition = if case .number(let first) = strategy["partition"] { first } else { 0 }
    return list["items"].elements.filter { pod in
      let metadata = pod["metadata"]
      let ordinal = metadata["name"].text.split(separator: "-").last.flatMap { Int($0) } ?? 0
      let isReady = pod["status"]["conditions"].elements.contains {
        $0["type"].text == "Ready" && $0["status"].text == "True"
      }
      return metadata["ownerReferences"].elements.contains { $0["uid"] == set["metadata"]["uid"] }
        && !isReady && ordinal >= partition
        && metadata["labels"]["controller-revision-hash"].text != revision
    }.map { $0["metadata"]["name"].text }
  }
}
