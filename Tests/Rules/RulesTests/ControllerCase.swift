import Rules
import Testing

/// A situation in which a controller has work. `ControllerLawTests` try every law on it.
struct ControllerCase: Sendable, CustomTestStringConvertible {
  /// Each stands in the file with the tests of its controller.
  static let all: [ControllerCase] = [
    .access, .nodes, .dns, .volumes, .networkPolicy, .failover, .loadBalancers, .drain,
    .endedPods, .ingress, .metricsServer, .transfers, .backups, .ingressRoutes, .certificates,
    .webhooks, .withdrawal, .sites, .teams, .sharedAddresses,
  ]

  let controller: any Controller
  /// One request that the work needs, as `FakeAPIServer` describes it: `update nodes n1`.
  let request: String
  /// Makes the situation, in `host.state` and with `api.put`.
  let prepare: @Sendable (ControllerBench) throws -> Void
  /// Returns whether that request has had its effect.
  let isDone: @Sendable (ControllerBench) -> Bool
  /// Returns whether the work is done that does not need that request, if there is any.
  var isRestDone: @Sendable (ControllerBench) -> Bool = { _ in true }

  var testDescription: String { controller.name }
}
