// Encodes recoveries, and rotations of the Kubernetes CA.

import Basics
import Membership
import SwiftProtobuf

extension WireClusterRecovered {
  init(_ event: ClusterRecovered) {
    self.init()
    incarnation = event.incarnation
    survivors = ([event.voter] + event.followers).map(\.rawValue)
    lost = event.lost.map(\.rawValue)
    index = event.index
  }
}

extension ClusterRecovered {
  init(_ wire: WireClusterRecovered) throws(MalformedData) {
    func nodes(_ ids: [UInt64], _ field: String) throws(MalformedData) -> [NodeID] {
      try ids.map { id throws(MalformedData) in try nodeID(id, field) }
    }
    let survivors = try nodes(wire.survivors, "ClusterRecovered.survivors")
    guard let voter = survivors.first else { throw .missing("ClusterRecovered.survivors") }
    self.init(
      incarnation: try bounded(wire.incarnation, "ClusterRecovered.incarnation"), voter: voter,
      followers: Array(survivors.dropFirst()), lost: try nodes(wire.lost, "ClusterRecovered.lost"),
      index: try bounded(wire.index, "ClusterRecovered.index"))
  }
}

extension WireKubernetesCARotated {
  init(_ event: CARotation) {
    self.init()
    certificate = blob(event.certificate.bytes)
    previous = blob(event.previous.bytes)
    expires = event.expires.milliseconds
    stage = UInt32(event.stage.rawValue)
  }
}

extension CARotation {
  init(_ wire: WireKubernetesCARotated) throws(MalformedData) {
    guard let stage = UInt8(exactly: wire.stage).flatMap(Stage.init) else {
      throw .invalid("KubernetesCARotated.stage", why: "is unknown: \(wire.stage)")
    }
    self.init(
      stage: stage, certificate: try digest(wire.certificate, "KubernetesCARotated.certificate"),
      previous: try digest(wire.previous, "KubernetesCARotated.previous"),
      expires: Timestamp(milliseconds: wire.expires))
  }
}
