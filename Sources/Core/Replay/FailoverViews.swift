// How dead machines and floating addresses look as events and as facts.

import Basics
import Membership

extension FailoverEvent {
  func phrase(in cluster: Cluster) -> String {
    switch self {
    case .down(let node, let since):
      "\(cluster.name(of: node)) is down; its last sign of life was at \(since.rfc3339)"
    case .fenced(let node, _): "\(cluster.name(of: node)) is known to be off"
    case .up(let node, let fence):
      "\(cluster.name(of: node)) is back" + (fence == 0 ? "" : ", and its old pods are gone")
    case .addressAssigned(let holder):
      "\(holder.address) goes to \(holder.node.map(cluster.name) ?? "no node")"
    }
  }

  var fields: [(String, JSONValue)] {
    switch self {
    case .down(let node, let since):
      [("node", .string(node.description)), ("since", .string(since.rfc3339))]
    case .fenced(let node, let outage):
      [("node", .string(node.description)), ("outage", .number(outage))]
    case .up(let node, let fence): [("node", .string(node.description)), ("fence", .number(fence))]
    case .addressAssigned(let holder):
      [
        ("address", .string(holder.address.description)),
        ("node", .string(holder.node?.description)),
        ("after", .number(holder.after)),
      ]
    }
  }
}

extension FailoverState {
  func facts(in cluster: Cluster) -> [Fact] {
    var facts = holders.map { address, holder in
      let name = holder.value.node.map(cluster.name) ?? "none"
      return Fact(path: "addresses.\(address)", value: name, origin: .index(holder.index))
    }
    for (node, outage) in outages {
      let path = "nodes.\(cluster.name(of: node))."
      facts.append(
        Fact(path: path + "downSince", value: outage.since.rfc3339, origin: .index(outage.index)))
      if let fence = outage.fence {
        facts.append(Fact(path: path + "fenced", value: "true", origin: .index(fence)))
      }
    }
    return facts
  }
}
