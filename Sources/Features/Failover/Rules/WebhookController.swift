import Basics
import Membership
import Projections

/// Names the webhooks that are down and fail closed. It changes nothing: only the operator may
/// decide that requests pass unchecked.
struct WebhookController: Controller {
  private static let gracePeriod = Duration.seconds(10)
  /// A server may log each connection that sends nothing, so one that works gets few.
  private static let pauseAfterSuccess = Duration.seconds(300)
  private static let pauseAfterFailure = Duration.seconds(2)

  /// What is known of one Service.
  private struct Observation {
    var endpoints: Set<String>
    /// When the endpoints last changed. Earlier connections say nothing about them.
    var changedAt: Instant
    var failure: (reason: String, since: Instant)?
  }

  let name = "webhooks"
  private var observations: [Webhook.Backend: Observation] = [:]

  mutating func plan(_ pass: inout ControllerPass) {
    let mutating = pass.list(WebhookConfiguration<Kinds.MutatingWebhooks>.all)
    let validating = pass.list(WebhookConfiguration<Kinds.ValidatingWebhooks>.all)
    guard mutating != nil, validating != nil else { return }
    let earlier = exchange(&observations, with: [:])
    for group in ClosedWebhooks.all(&pass) {
      let backend = group.backend
      observations[backend] = observations[backend] ?? observe(group, earlier[backend], &pass)
      guard let failure = observations[backend]?.failure,
        pass.hasPassed(failure.since + Self.gracePeriod)
      else { continue }
      pass.alerts.append(Self.alert(about: group, failure.reason, kubectl: pass.kubectl))
    }
  }

  /// Ready endpoints prove nothing, since the webhook may keep Kubernetes from updating them.
  private func observe(
    _ group: ClosedWebhooks, _ earlier: Observation?, _ pass: inout ControllerPass
  ) -> Observation? {
    guard let endpoints = group.endpoints(&pass) else { return nil }
    var observation = earlier ?? Observation(endpoints: endpoints, changedAt: pass.now)
    if observation.endpoints != endpoints { observation.changedAt = pass.now }
    observation.endpoints = endpoints
    let since = observation.failure?.since ?? pass.now
    guard !endpoints.isEmpty, let address = group.address(&pass) else {
      observation.failure = ("has no ready pod", since)
      return observation
    }
    let reply = pass.ask(
      "connect to the webhook at \(address), port \(group.backend.port)",
      HostErrand.connectToService(address, port: group.backend.port),
      every: observation.failure == nil ? Self.pauseAfterSuccess : Self.pauseAfterFailure,
      since: observation.changedAt)
    guard case .accepts(let accepts) = reply?.result else { return observation }
    observation.failure = accepts ? nil : ("takes no connection", since)
    if !accepts { pass.wake(at: pass.now + Self.pauseAfterFailure) }
    return observation
  }

  /// `status` prints only one next step, so the text has the command, too. Without the short
  /// timeout, each request might wait for longer than its client does.
  private static func alert(about group: ClosedWebhooks, _ reason: String, kubectl: String) -> Alert
  {
    let names = group.webhooks.map(\.name)
    let entries = names.map { #"{"name":"\#($0)","failurePolicy":"Ignore","timeoutSeconds":1}"# }
    let command =
      "\(kubectl) patch \(group.configuration) "
      + #"-p '{"webhooks":[\#(entries.joined(separator: ","))]}'"#
    let service = "\(group.backend.namespace)/\(group.backend.name)"
    let webhooks = "\(names.count == 1 ? "webhook" : "webhooks") \(shortList(names))"
    let text =
      "Kubernetes refuses all that needs the \(webhooks), since the Service "
      + "\(service) \(reason). If that lasts, let requests pass unchecked, and set both fields "
      + "back afterwards: \(command)"
    return Alert(
      "webhook", of: group.configuration, text: escapedForDisplay(text),
      fix: escapedForDisplay("bring back the pods of the Service \(service), or: \(command)"))
  }
}
