import Basics
import ControllerKit
import KubernetesObjects
import Membership
import PlainText
import Projections

/// What is wrong with one Ingress.
struct IngressProblem {
  let ingress: Ingress
  /// Follows the name of the Ingress, like `is not served: ...`.
  var text: String
  var fix: String

  init(of ingress: Ingress, _ text: String, fix: String) {
    self.ingress = ingress
    self.text = escapedForDisplay(text, upTo: 700)
    self.fix = escapedForDisplay(fix, upTo: 600)
  }
}

/// Names problems in `status` for the operator, and in Events for the owners of the Ingresses.
struct IngressNotices {
  /// A chart creates its objects one after another.
  private static let gracePeriod = Duration.seconds(5)
  /// For each namespace.
  private static let alertLimit = 3
  private static let eventLimit = 20

  let condition: String
  /// The reason of the Events.
  let reason: String
  var firstSeen: [String: Instant] = [:]

  mutating func report(_ problems: [IngressProblem], _ pass: inout ControllerPass) {
    let earlier = exchange(&firstSeen, with: [:])
    var counts: [String: Int] = [:]
    for problem in problems {
      let name = problem.ingress.fullName
      let since = earlier[name] ?? pass.now
      firstSeen[name] = since
      guard pass.hasPassed(since + Self.gracePeriod) else { continue }
      let count = counts[problem.ingress.metadata.namespace, default: 0]
      counts[problem.ingress.metadata.namespace] = count + 1
      if count < Self.alertLimit {
        pass.alerts.append(
          Alert(
            ConditionID(condition, kind: Alert.ingress), of: name,
            text: "the Ingress \(name) \(problem.text)", fix: problem.fix))
      }
      if count < Self.eventLimit { keepEvent(about: problem, &pass) }
    }
  }

  /// Kubernetes deletes an Event after an hour, and this makes it again.
  private func keepEvent(about problem: IngressProblem, _ pass: inout ControllerPass) {
    let metadata = problem.ingress.metadata
    let name = "muster." + JSONValue.string(metadata.uid + problem.text).fingerprint
    var event = KubernetesEvent.managed(name, in: metadata.namespace, for: "ingress")
    guard !metadata.isEnding,
      let events = pass.listIfKnown(KubernetesEvent.allManaged(for: "ingress")),
      events[event.fullName] == nil
    else { return }
    event.involvedObject = ObjectReference(to: problem.ingress)
    event.source = ["component": "muster"]
    event.type = "Warning"
    event.reason = reason
    event.message = "This Ingress \(problem.text). Next: \(problem.fix)"
    event.lastTimestamp = pass.situation.wallTime.rfc3339
    pass.change("warn about the Ingress \(problem.ingress.fullName)", .write(.create, event))
  }
}

extension ControllerPass {
  /// Returns a command of kubectl about an Ingress.
  func command(_ verb: String, _ ingress: Ingress) -> String {
    "\(kubectl) -n \(ingress.metadata.namespace) \(verb) ingress \(ingress.metadata.name)"
  }
}
