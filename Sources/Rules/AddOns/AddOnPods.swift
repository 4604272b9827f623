import Basics
import Membership
import Projections

/// How far the pods of an add-on follow its DaemonSet.
package struct AddOnPods {
  private static let failures = ["CrashLoopBackOff", "ImagePullBackOff", "InvalidImageName"]

  package let hasReady: Bool
  /// Whether a pod with the present template is ready.
  package let hasCurrent: Bool
  /// The pods with that template that are ready.
  package let ready: [Manifest<Kinds.Pod>]
  /// Why such a pod does not run; nil unless one has failed.
  package let failure: String?
  /// The image that such a pod cannot pull.
  private let missingImage: String?

  /// Returns nil while the pods are not known.
  /// - Parameter isWritten: whether the DaemonSet has the fields that muster wants.
  package init?(of name: String, isWritten: Bool, _ pass: inout ControllerPass) {
    let query = ObjectQuery<Manifest<Kinds.Pod>>(
      namespace: AddOnObjects.namespace, labels: ["app.kubernetes.io/name": name])
    let sets = pass.list(Manifest<Kinds.DaemonSet>.named(name, in: AddOnObjects.namespace))
    guard let pods = pass.list(query), let sets else { return nil }
    let set = sets.first { _ in true }?.body ?? .null
    let wanted = Self.command(of: set["spec"]["template"])
    let states = pods.filter {
      isWritten && !$0.metadata.isEnding && Self.command(of: $0.body) == wanted
    }
    .flatMap(\.body["status"]["containerStatuses"].elements)
    hasReady = ![.null, 0].contains(set["status"]["numberReady"])
    // A webhook may have changed the pods' image, so that none looks like the template.
    let isSettled =
      set["status"]["updatedNumberScheduled"] == set["status"]["desiredNumberScheduled"]
      && pods.allSatisfy {
        $0.metadata.labels["pod-template-generation"]
          == sets.first { _ in true }?.metadata.annotations[
            "deprecated.daemonset.template.generation"]
      }
    ready = pods.filter { pod in
      !pod.metadata.isEnding && (isSettled || Self.command(of: pod.body) == wanted)
        && pod.body["status"]["containerStatuses"].elements.contains { $0["ready"] == true }
    }
    hasCurrent = states.contains { $0["ready"] == true } || isWritten && hasReady && isSettled
    missingImage =
      states.first { $0["state"]["waiting"]["reason"] == "ImagePullBackOff" }?["image"].text
    failure = states.first { Self.failures.contains($0["state"]["waiting"]["reason"].text) }.map {
      state in
      let output = state["lastState"]["terminated"]["message"].text.split(separator: "\n").last
      return escapedForDisplay(
        output.map(withoutColours) ?? state["state"]["waiting"]["message"].text, upTo: 300)
    }
  }

  private static func command(of pod: JSONValue) -> [JSONValue] {
    pod["spec"]["containers"].elements.prefix(1).flatMap { [$0["image"], $0["args"]] }
  }

  /// Returns nil if the pods are as they should be.
  package func finding(about title: String, _ objects: AddOnObjects, _ pass: ControllerPass)
    -> AddOnCondition.Finding?
  {
    guard hasReady else { return .fails(objects.alert("no pod of \(title) is ready", pass)) }
    guard !hasCurrent else { return nil }
    guard let failure else {
      return .restarts(objects.alert("no new pod of \(title) is ready", pass))
    }
    var alert = objects.alert("the new pods of \(title) fail: \(failure)", pass)
    if let missingImage {
      alert.fix =
        "add \(escapedForDisplay(missingImage)) to your registry mirror, or save it to a file "
        + "and run: muster images import FILE"
    }
    return .rejects(alert)
  }
}
