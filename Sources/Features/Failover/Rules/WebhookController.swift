import Basics
import Membership
import Projections

/// Names the webhooks that are down and fail closed. It changes nothing: only the operator may
/// decide that requests pass unchecked.
struct WebhookController: Controller {
  private static let gracePeriod = Duration.seconds(10)
  /// The page of an API server's metrics has megabytes.
  private static let usualPause = Duration.seconds(60)
  private static let pauseAfterFailure = Duration.seconds(15)
  /// How long a failed call counts. Controllers repeat a refused write after at most 1,000 s.
  private static let failureLifetime = Duration.seconds(1200)

  /// The way from one API server to one webhook. An edit of the configuration may have mended it,
  /// and so makes a new one.
  private struct Link: Hashable {
    let server: Address
    let callee: WebhookCalls.Callee
    let configurationVersion: String
  }

  /// What the readings of the metrics have shown about a link.
  private struct Observation {
    var calls: WebhookCalls
    /// When readings have found failed calls since the last answer. It has at most the last two.
    var failures: [Instant] = []

    mutating func note(_ new: WebhookCalls, at now: Instant) {
      if new.answers != calls.answers || new.refusals < calls.refusals {
        failures = []
      } else if new.refusals > calls.refusals {
        failures = failures.suffix(1) + [now]
      }
      calls = new
      if let last = failures.last, now >= last + failureLifetime { failures = [] }
    }
  }

  let name = "webhooks"
  private var podlessSince: [Webhook.Backend: Instant] = [:]
  private var observations: [Link: Observation] = [:]

  mutating func plan(_ pass: inout ControllerPass) {
    let mutating = pass.list(WebhookConfiguration<Kinds.MutatingWebhooks>.all)
    let validating = pass.list(WebhookConfiguration<Kinds.ValidatingWebhooks>.all)
    guard mutating != nil, validating != nil else { return }
    let earlier = self
    podlessSince = [:]
    observations = [:]
    for group in ClosedWebhooks.all(&pass) {
      if let backend = group.backend, group.hasNoPod(&pass) {
        let since = earlier.podlessSince[backend] ?? pass.now
        podlessSince[backend] = since
        guard pass.hasPassed(since + Self.gracePeriod) else { continue }
        let service = "the Service \(backend.namespace)/\(backend.name)"
        Self.report(
          group.webhooks, of: group, since: "\(service) has no ready pod",
          cure: "bring back the pods of \(service)", &pass)
      } else {
        let failing = group.webhooks.filter { callsFail(to: $0, of: group, earlier, &pass) }
        guard !failing.isEmpty else { continue }
        Self.report(
          failing, of: group, since: "calls from an API server fail",
          cure: "mend the webhook's certificate, address or server", &pass)
      }
    }
  }

  /// Returns whether an API server has counted failed calls in two readings, and no answer since
  /// the first. A single reading may have met a restart.
  private mutating func callsFail(
    to webhook: Webhook, of group: ClosedWebhooks, _ earlier: Self, _ pass: inout ControllerPass
  ) -> Bool {
    let callee = WebhookCalls.Callee(name: webhook.name, isMutating: group.isMutating)
    var isFailing = false
    for server in pass.cluster.servingAPIServers.compactMap(\.record.endpoints.apiserver) {
      let link = Link(server: server, callee: callee, configurationVersion: group.version)
      let isSuspect = earlier.observations[link]?.failures.isEmpty == false
      let pause = isSuspect ? Self.pauseAfterFailure : Self.usualPause
      let reply = pass.ask(
        "read the metrics of the API server at \(server)", HostErrand.countWebhookCalls(server),
        every: pause)
      guard case .webhookCalls(let counts) = reply?.result else { continue }
      let calls = counts[callee] ?? WebhookCalls()
      var observation = earlier.observations[link] ?? Observation(calls: calls)
      observation.note(calls, at: pass.now)
      observations[link] = observation
      if !observation.failures.isEmpty { pass.wake(at: pass.now + Self.pauseAfterFailure) }
      if observation.failures.count == 2 { isFailing = true }
    }
    return isFailing
  }

  /// `status` prints only one next step, so the text has the command, too. Without the short
  /// timeout, each request might wait for longer than its client does.
  private static func report(
    _ failing: [Webhook], of group: ClosedWebhooks, since reason: String, cure: String,
    _ pass: inout ControllerPass
  ) {
    let names = failing.map(\.name)
    let entries = names.map { #"{"name":"\#($0)","failurePolicy":"Ignore","timeoutSeconds":1}"# }
    let command =
      "\(pass.kubectl) patch \(group.configuration) "
      + #"-p '{"webhooks":[\#(entries.joined(separator: ","))]}'"#
    let webhooks = "\(names.count == 1 ? "webhook" : "webhooks") \(shortList(names))"
    let text =
      "Kubernetes refuses all that needs the \(webhooks), since \(reason). If that lasts, let "
      + "requests pass unchecked, and set both fields back afterwards: \(command)"
    pass.alerts.append(
      Alert(
        "webhook", of: group.configuration, text: escapedForDisplay(text),
        fix: escapedForDisplay("\(cure), or: \(command)")))
  }
}
