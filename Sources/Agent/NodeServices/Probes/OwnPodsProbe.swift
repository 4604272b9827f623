import Logging
import Membership
import Platform
import PodNetwork
import Probes
import Projections

/// Calls the real pods of this node in turn, since each has a link of its own that can break.
///
/// A pod's own firewall may drop pings. So a pod that answers none fails only if it does not even
/// answer ARP.
struct OwnPodsProbe: Sendable {
  let name: String
  let pods: any OwnPods
  let pod: any ProbeSender
  let machine: any ProbeSender
  let logger: Logger
  private(set) var turn = 0

  private static let share = 4

  /// Tries some pods. One that fails is the first of the next call.
  mutating func attempt() async -> ProbeOutcome {
    let addresses = pods.addresses
    for _ in 0..<min(Self.share, addresses.count) {
      turn %= addresses.count
      if let reason = await failure(at: addresses[turn]) {
        return .failed(FailedProbe(.ownPods, from: name).alert(reason))
      }
      turn += 1
    }
    return .passed
  }

  private func failure(at address: Host) async -> String? {
    if await pod.echoes(address) { return nil }
    guard await machine.echoes(address) else {
      return await isUnresolved(address) ? "\(address) does not answer its machine" : nil
    }
    // The machine may forward no pings at all, on purpose.
    guard await pod.echoes(ProbePlaces.outsideAddress) else { return nil }
    return "\(address) answers its machine, but no other pod"
  }

  private func isUnresolved(_ address: Host) async -> Bool {
    do {
      try await pods.forget(address)
      if await machine.echoes(address) { return false }
      return try await pods.isUnresolved(address)
    } catch {
      logger.debug("it is not known whether the pod at \(address) is cut off: \(error)")
      return false
    }
  }
}

extension ProbeSender {
  fileprivate func echoes(_ address: Host) async -> Bool {
    do {
      try await ping(address, size: 64, limit: .milliseconds(200))
      return true
    } catch {
      return false
    }
  }
}
