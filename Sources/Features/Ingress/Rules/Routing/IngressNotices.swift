import Basics
import Membership
import Projections

/// What is wrong with one Ingress.
struct IngressProblem {
  let ingress: Ingress
  /// Follows the name of the Ingress, like `is not served: ...`.
  var text: String
  var fix: String
  /// Whether Traefik has no working route for one of its paths.
  let isDropped: Bool
  var failsHealth = false

  init(of ingress: Ingress, _ text: String, fix: String, isDropped: Bool = false) {
    self.ingress = ingress
    self.text = escapedForDisplay(text, upTo: 700)
    self.fix = escapedForDisplay(fix, upTo: 600)
    self.isDropped = isDropped
  }
}

/// Names problems in `status` for the operator, and in Events for the owners of the Ingresses.
struct IngressNotices {
  /// A chart creates its objects one after another.
  private static let gracePeriod = Duration.seconds(5)
  /// For each namespace.
  private static let alertLimit = 3
  private static let eventLimit = 20

  let condition: ConditionID
  /// The reason of the Events.
  let reason: String
  var firstSeen: [String: Instant] = [:]

  mutating func report(_ problems: [IngressProblem], _ pass: inout ControllerPass) {
    let earlier = exchange(&firstSeen, with: [:])
    var lasting: [String: [IngressProblem]] = [:]
    // No other problem may push one that fails `health` out of `status`.
    for problem in problems.filter(\.failsHealth) + problems.filter({ !$0.failsHealth }) {
      let name = problem.ingress.fullName
      let since = earlier[name] ?? pass.now
      firstSeen[name] = since
      guard pass.hasPassed(since + Self.gracePeriod) else { continue }
      lasting[problem.ingress.metadata.namespace, default: []].append(problem)
    }
    for (namespace, problems) in lasting.sorted(by: { $0.key < $1.key }) {
      pass.alerts += alerts(about: problems, in: namespace, pass)
      for problem in problems.prefix(Self.eventLimit) { keepEvent(about: problem, &pass) }
    }
  }

  private func alerts(
    about problems: [IngressProblem], in namespace: String, _ pass: ControllerPass
  )
    -> [Alert]
  {
    let shown = problems.prefix(Self.alertLimit).map {
      Alert(
        $0.failsHealth ? IngressRouteController.protectionCondition : condition,
        of: $0.ingress.fullName, text: "the Ingress \($0.ingress.fullName) \($0.text)", fix: $0.fix)
    }
    let rest = problems.dropFirst(Self.alertLimit)
    guard !rest.isEmpty else { return shown }
    let names = shortList(Set(rest.map(\.ingress.fullName)).sorted())
    let count = rest.count == 1 ? "1 more problem concerns" : "\(rest.count) more problems concern"
    let remainder = Alert(
      condition, of: namespace, text: "\(count) the Ingresses of \(namespace): \(names)",
      fix: "\(pass.kubectl) -n \(namespace) get events --field-selector reason=\(reason)")
    return shown + [remainder]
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

extension Ingress {
  /// Returns a command about it.
  func command(_ verb: String, kubectl: String) -> String {
    "\(kubectl) -n \(metadata.namespace) \(verb) ingress \(metadata.name)"
  }

  /// Returns the command that gives it another class.
  func changeOfClass(to name: String, kubectl: String) -> String {
    let old = metadata.annotations[Self.classAnnotation].map { _ in
      #""metadata":{"annotations":{"\#(Self.classAnnotation)":null}},"#
    }
    let patch = #"{\#(old ?? "")"spec":{"ingressClassName":"\#(name)"}}"#
    return "\(command("patch", kubectl: kubectl)) -p '\(patch)'"
  }
}

extension ControllerPass {
  /// Returns a command of kubectl about an Ingress.
  func command(_ verb: String, _ ingress: Ingress) -> String {
    ingress.command(verb, kubectl: kubectl)
  }
}
