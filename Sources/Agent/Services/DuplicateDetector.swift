import Basics
import FeatureKit
import Membership
import NodeKit
import Platform

/// Checks after each change of a member's address whether an agent still runs at the old one.
struct DuplicateDetector: NodeService {
  let moves: AsyncStream<AddressChange>
  let log: any ClusterLog
  let client: any NodeCaller
  let found: @Sendable (AddressChange) -> Void
  let clock: any ServiceClock

  func run() async {
    await withDiscardingTaskGroup { comparisons in
      for await move in moves { comparisons.addTask { await compare(move) } }
    }
  }

  /// Compares the agents at both addresses for as long as both answer.
  private func compare(_ move: AddressChange) async {
    var misses = 0
    repeat {
      guard log.memberDirectory.member(move.key)?.cluster == move.to else { return }
      async let oldStart = startNumber(of: move.key, at: move.from)
      async let newStart = startNumber(of: move.key, at: move.to)
      switch await (oldStart, newStart) {
      case (let oldStart?, let newStart?):
        // One agent has both addresses.
        if oldStart == newStart { return }
        found(move)
        misses = 0
      // A busy machine may answer the next time.
      default: misses += 1
      }
    } while await clock.sleep(.seconds(10)) && misses < 3
  }

  /// Returns the start ID of the agent with that key; nil if none answers or it has no start ID.
  private func startNumber(of key: Digest, at address: Address) async -> String? {
    try? await client.call(
      API.version, at: NodeAddress("", at: address, key: key), timeout: .seconds(2))["start"]
  }
}
