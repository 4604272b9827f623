import Basics
import Projections

/// Sorts the pods of a dead machine by what becomes of them, and says why some stay and what frees
/// them. The failover, `status`, the messages and `what-if` all go by it.
package struct StayingPods: Sendable {
  private let node: String
  private var byRule: [PodFailoverRule: [Pod]]

  package init(_ pods: [Pod], on node: String, _ placement: PodPlacement) {
    self.node = node
    byRule = Dictionary(grouping: pods, by: placement.failover)
  }

  subscript(rule: PodFailoverRule) -> [Pod] { byRule[rule] ?? [] }

  /// Holds back the pods whose successors a webhook would refuse.
  mutating func holdForWebhooks(_ pass: inout ControllerPass) {
    let all = self[.isReplaced]
    let free = pass.replaceable(among: all)
    let names = Set(free.map(\.fullName))
    byRule[.isReplaced] = free
    byRule[.stays(.webhook)] = all.filter { !names.contains($0.fullName) }
  }

  /// What would stay if the machine died now: a sentence for each reason.
  package var forecast: [String] {
    let waiting = self[.waitsForFence].map(\.fullName)
    guard !waiting.isEmpty else { return sentences }
    let fence =
      "\(shortList(waiting)) cannot run elsewhere until \(node) is known to be off, by: muster "
      + "fence \(node)"
    return [escapedForDisplay(fence)] + sentences
  }

  /// Nil if no pod stays. Those that wait for a fence have an alert of their own.
  var alert: Alert? {
    guard !sentences.isEmpty else { return nil }
    return Alert(
      .stayingPods, of: node, text: sentences.joined(separator: ". "), fix: "bring \(node) back")
  }

  private var sentences: [String] {
    PodFailoverRule.Reason.allCases.compactMap { reason in
      let names = self[.stays(reason)].map(\.fullName)
      guard !names.isEmpty else { return nil }
      let verb = names.count == 1 ? "stays" : "stay"
      return escapedForDisplay("\(shortList(names)) \(verb) on \(node) \(words(for: reason))")
    }
  }

  private func words(for reason: PodFailoverRule.Reason) -> String {
    switch reason {
    case .localVolume:
      "with a local volume, until \(node) is back or the volume is restored elsewhere"
    case .hostPath:
      "with data in a hostPath, which other nodes may lack. To go on without that data once "
        + "\(node) is off: muster fence \(node) --force"
    case .noOtherNode:
      "for lack of another node that is Ready and fits its selector, tolerations and images"
    case .webhook:
      "until a webhook answers again, since that would refuse new pods"
    case .toleration:
      "by a toleration. Once \(node) is off, kubectl delete pod --force ends that"
    case .otherController:
      "for Kubernetes's five minutes, since a second copy may do harm. To end that once \(node) "
        + "is off: muster fence \(node)"
    case .noController:
      "for lack of a controller. Create such pods again on another node"
    }
  }
}
