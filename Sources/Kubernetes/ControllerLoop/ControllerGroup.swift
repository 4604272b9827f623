import Basics
package import Logging
import Membership
package import Platform
package import Projections
package import Rules

/// The controllers of a control-plane node, with the cache that they share.
package struct ControllerGroup: NodeService {
  /// A controller's alerts name this many of its failures. The log has all.
  private static let alertLimit = 5

  package let cache: ObjectCache
  package let loops: [ControllerLoop]
  let host: any ControllerHost
  let clock: any ServiceClock
  let logger: Logger

  package init(
    _ controllers: [any Controller], client: KubernetesClient, host: any ControllerHost,
    clock: any ServiceClock, logger: Logger
  ) {
    let cache = ObjectCache(client, clock: clock)
    loops = controllers.map {
      ControllerLoop($0, cache: cache, host: host, clock: clock, logger: logger)
    }
    self.cache = cache
    self.host = host
    self.clock = clock
    self.logger = logger
  }

  package func run() async {
    await withDiscardingTaskGroup { tasks in
      for loop in loops { tasks.addTask { await loop.run() } }
    }
  }

  /// Returns the controller of a type, as it is after its last pass.
  package func controller<Kind: Controller>(_ type: Kind.Type) -> Kind? {
    loops.compactMap { $0.state.controller as? Kind }.first
  }

  /// Returns the loop that runs the controller of a type.
  package func loop<Kind: Controller>(of type: Kind.Type) -> ControllerLoop? {
    loops.first { $0.state.controller is Kind }
  }

  /// What the controllers see, and what they fail to do.
  package var alerts: [Alert] { failureAlerts(of: loops) + loops.flatMap(\.state.alerts) }

  /// The failures that only the leader meets, which it has to tell the other nodes.
  package var leaderAlerts: [Alert] {
    host.isLeading ? failureAlerts(of: loops.filter(\.state.controller.needsLeadership)) : []
  }

  private func failureAlerts(of loops: [ControllerLoop]) -> [Alert] {
    loops.flatMap { loop -> [Alert] in
      let failures = loop.lastingFailures.filter { !$0.isReadOnly }
      var alerts = failures.prefix(Self.alertLimit).map(\.alert)
      let rest = failures.count - alerts.count
      if rest > 0 { alerts[alerts.count - 1].text += " (and \(counted(rest, "more failure")))" }
      return alerts
    }
  }
}
