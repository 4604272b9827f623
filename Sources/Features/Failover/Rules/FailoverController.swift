import Basics
import Membership

/// Moves traffic off the machines that are missing, and pods off those that the log has as down, as
/// Kubernetes's own controllers would much later. It also runs the fence hook, and records which
/// machines are back.
package struct FailoverController: Controller {
  /// A node's heartbeat wakes no controller, so during an outage the leader plans this often.
  private static let lookInterval = Duration.milliseconds(250)

  package let name: String = "failover"
  /// By the index of the outage.
  private var handlers: [UInt64: OutageHandler] = [:]
  private var diversion = TrafficDiversion()
  private var deletedNodes = DeletedNodes()

  package init() {}

  package mutating func plan(_ pass: inout ControllerPass) {
    diversion.plan(&pass)
    pass.recordBrokenMachines()
    let outages = pass.cluster.setup.failover.outages.sorted { $0.key < $1.key }
    let earlier = exchange(&handlers, with: [:])
    for (id, outage) in outages {
      guard let member = pass.cluster.node(id) else { continue }
      var handler = earlier[outage.index] ?? OutageHandler(to: member, at: pass.now)
      handler.plan(outage, &pass)
      handlers[outage.index] = handler
      if pass.situation.isLeading { pass.wake(at: pass.now + Self.lookInterval) }
    }
    // This pass must count as complete even if no API server answers. Otherwise the alerts of an
    // outage that has ended would stay.
    guard let nodes = pass.listIfKnown(Node.all) else { return }
    liftFences(of: nodes, &pass)
    deletedNodes.plan(nodes, &pass)
  }

  private func liftFences(of nodes: ObjectList<Node>, _ pass: inout ControllerPass) {
    let outages = pass.cluster.setup.failover.outages
    for node in nodes where node.has(.outOfService) {
      let outage = pass.cluster.node(named: node.fullName).flatMap { outages[$0.id] }
      guard outage?.fence == nil else { continue }
      pass.update(node, to: "end the fence of the Node \(node.fullName)") {
        $0.remove(.outOfService)
      }
    }
  }
}
