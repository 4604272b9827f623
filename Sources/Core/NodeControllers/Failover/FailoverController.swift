import Basics
package import ControllerKit
import KubernetesObjects
import Membership

/// Moves traffic off the machines that are missing, and pods off those that the log has as down, as
/// Kubernetes's own controllers would much later. It also runs the fence hook, and records which
/// machines are back.
package struct FailoverController: Controller {
  /// Signs of life cause no pass, so the leader looks at them this often during an outage.
  private static let lookInterval = Duration.milliseconds(250)

  package let name: String = "failover"
  /// By the index of the outage.
  private var responses: [UInt64: OutageResponse] = [:]
  private var diversion = TrafficDiversion()
  private var deletedNodes = DeletedNodes()

  package init() {}

  package mutating func plan(_ pass: inout ControllerPass) {
    diversion.plan(&pass)
    let outages = pass.cluster.setup.failover.outages.sorted { $0.key < $1.key }
    let earlier = exchange(&responses, with: [:])
    for (id, outage) in outages {
      guard let member = pass.cluster.node(id) else { continue }
      var response = earlier[outage.index] ?? OutageResponse(to: member, at: pass.now)
      response.plan(outage, &pass)
      responses[outage.index] = response
      if pass.situation.isLeading { pass.wake(at: pass.now + Self.lookInterval) }
    }
    // The advice to fence a node must end with its outage, even if no API server answers.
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
