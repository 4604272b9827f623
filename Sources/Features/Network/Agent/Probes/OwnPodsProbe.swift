import Basics
import Logging
import Membership
import Platform
import PodNetwork
import Projections

/// Calls the real pods of this node in turn, since each has a link of its own that can break.
///
/// A pod's own firewall may drop pings. So a pod fails only if it does not even answer ARP.
struct OwnPodsProbe: Sendable {
  let name: String
  let pods: any OwnPods
  let machine: any ProbeSender
  private(set) var turn = 0

  private static let share = 4

  /// Tries some pods. One that fails is the first of the next call.
  mutating func attempt() async throws -> ProbeOutcome {
    let addresses = try await pods.addresses
    for _ in 0..<min(Self.share, addresses.count) {
      turn %= addresses.count
      let address = addresses[turn]
      if try await isCutOff(address) {
        return .failed(FailedProbe(.ownPods, from: name).alert("no answer at \(address)"))
      }
      turn += 1
    }
    return .passed
  }

  private func isCutOff(_ address: Host) async throws -> Bool {
    if await answers(address) { return false }
    try await pods.forget(address)
    if await answers(address) { return false }
    return try await pods.isUnresolved(address)
  }

  private func answers(_ address: Host) async -> Bool {
    do {
      try await machine.ping(address, size: 64, limit: .milliseconds(200))
      return true
    } catch {
      return false
    }
  }
}
