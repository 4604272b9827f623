// Encodes the events about dead machines and floating addresses.

import Basics
import Membership
import SwiftProtobuf

extension WireEnvelope.OneOf_Event {
  init(_ event: FailoverEvent) {
    switch event {
    case .down(let node, let since):
      self = .nodeDown(
        .with {
          $0.node = node.rawValue
          $0.since = since.milliseconds
        })
    case .fenced(let node, let outage):
      self = .nodeFenced(
        .with {
          $0.node = node.rawValue
          $0.outage = outage
        })
    case .up(let node, let fence):
      self = .nodeUp(
        .with {
          $0.node = node.rawValue
          $0.fence = fence
        })
    case .addressAssigned(let holder):
      self = .addressAssigned(
        .with {
          $0.address = holder.address.description
          $0.node = holder.node?.rawValue ?? 0
          $0.after = holder.after
        })
    }
  }
}

extension FailoverEvent {
  init(_ wire: WireNodeDown) {
    self = .down(NodeID(wire.node), since: Timestamp(milliseconds: wire.since))
  }
  init(_ wire: WireNodeFenced) { self = .fenced(NodeID(wire.node), outage: wire.outage) }
  init(_ wire: WireNodeUp) { self = .up(NodeID(wire.node), fence: wire.fence) }

  init(_ wire: WireAddressAssigned) throws(MalformedData) {
    guard let address = AddressPool.host(wire.address) else {
      throw .invalid("AddressAssigned.address", why: "is no IP address")
    }
    let node = wire.node == 0 ? nil : NodeID(wire.node)
    self = .addressAssigned(AddressHolder(address: address, node: node, after: wire.after))
  }
}
