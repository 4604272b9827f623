package import Membership

/// Something that a pod or the control plane does, and that nodes therefore try.
package enum ProbeStep: String, Sendable, CaseIterable {
  /// The container runtime starts a pod.
  case start
  /// A pod gets an answer from the cluster's DNS.
  case dns
  /// A pod connects to the Service `kubernetes`.
  case service
  /// A pod's connection to an address outside the cluster is passed on.
  case outside
  /// A pod connects to a pod of another node.
  case pods
  /// Packets of full size get there and back.
  case fullSize = "full-size"
  /// The machine itself connects to that pod, as it does for a NodePort or a webhook.
  case machineToPods = "machine-to-pods"
  /// The real pods of a node answer their machine.
  case ownPods = "own-pods"
  /// A packet from outside the cluster gets from a LoadBalancer's address to its Service.
  case visitor
  /// A control-plane node connects to the kubelet or the agent of another node.
  case kubelet, agent
}

/// A step that keeps failing.
package struct FailedProbe: Codable, Hashable, Sendable {
  /// A `ProbeStep`; a newer node may send others.
  package var step: String
  /// The names of the node that tries it, and of the other end. They are equal for a local step.
  package var from: String
  package var to: String
  /// The address or range that a firewall has to let through, and the TCP port if it is only one.
  package var source: String?
  package var port: UInt16?

  package init(_ step: ProbeStep, from: String, to: String? = nil, source: String? = nil) {
    self.step = step.rawValue
    self.from = from
    self.to = to ?? from
    self.source = source
  }

  /// Whether its texts are names and addresses, so that they can go into metrics and commands.
  package var isWellFormed: Bool {
    func isName(_ text: String) -> Bool {
      text.utf8.count <= 253
        && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }
    }
    let isAddress = source.map { AddressRange($0) != nil || AddressRange("\($0)/0") != nil }
    return isAddress ?? true && [step, from, to].allSatisfy { isName($0) }
  }

  private var sentence: String {
    switch ProbeStep(rawValue: step) {
    case .start: "no pod starts on \(from)"
    case .dns: "pods on \(from) get no answer from the cluster's DNS"
    case .service: "pods on \(from) do not reach the Service kubernetes"
    case .outside: "\(from) does not forward its pods' packets to other networks"
    case .pods: "pods on \(from) do not reach pods on \(to)"
    case .fullSize: "large packets are lost between pods on \(from) and pods on \(to)"
    case .machineToPods: "the machine \(from) does not reach pods on \(to)"
    case .ownPods: "a pod on \(from) is cut off from its machine"
    case .visitor: "\(from) does not pass visitors on to a LoadBalancer"
    case .kubelet: "\(from) does not reach the kubelet of \(to), so kubectl logs and exec fail"
    case .agent: "\(from) does not reach the agent of \(to), so volumes and rollouts fail"
    case nil: "the network check \(step) fails from \(from) to \(to)"
    }
  }

  private var condition: ConditionID {
    switch ProbeStep(rawValue: step) {
    case .start: .startProbe
    case .kubelet, .agent: .memberProbeKeeper
    default: .networkProbe
    }
  }

  /// Returns the alert about it.
  /// - Parameter other: the id of the other end, whose doctor then learns of it.
  package func alert(_ reason: String, about other: NodeID? = nil) -> Alert {
    let isEitherEnd = step == ProbeStep.pods.rawValue
    var alert = Alert(
      condition, of: from, node: other?.description, text: "\(sentence): \(reason)",
      fix: "on \(isEitherEnd ? "\(from) and on " : "")\(to): muster doctor")
    alert.probe = self
    return alert
  }
}
