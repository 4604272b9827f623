import FeatureKit
import Membership
import NodeKit
import Platform
import PodNetwork
import Projections

/// Claims a range for the pods of this node, and follows the ranges of all nodes.
struct PodRangeKeeper: Keeper {
  let condition: ConditionID = "pod-ranges"
  let duty = "follow the ranges of the nodes' pods"
  /// Until the next answer, this node may not reach pods that have started elsewhere.
  let longestPause = Duration.milliseconds(500)
  let node: NodeID
  let shared: NetworkExchange
  /// Waits for a change of the table; nil if none comes for a while.
  let poll: @Sendable (RangeTable) async throws -> RangeTable?
  /// Asks for a number, or has a new address recorded.
  let claim: @Sendable (NodeRange?, PodRanges) async throws -> Void

  /// The feed that it serves, and all that this has got.
  var served: NetworkExchange.Feed?
  var table = RangeTable()
  var own: NodeRange?

  var signals: [VersionSignal] { [shared.newFeeds] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let feed = shared.feed.value else { return pass.skip() }
    if feed !== served {
      served = feed
      table = feed.first
      own = ownRange(in: table)
    }
    var failure: (any Error)?
    do { try await claim(own, feed.ranges) } catch  where own != nil {
      // With a range, the routes to the others do not wait for a majority to record a new address.
      failure = error
    }
    let change = try await nextChange(for: feed, waits: failure == nil && !pass.isRetry)
    if let change {
      _ = table.merge(change)
      let atOwnNumber = own?.number.flatMap { table.ranges[$0] }
      own = ownRange(in: change) ?? atOwnNumber
      if own?.node != node { own = nil }
      feed.pending.withLock { $0.append(change) }
      shared.arrivals.raise()
    }
    if let failure { throw failure }
    pass.again(after: change == nil ? .milliseconds(500) : .zero)
  }

  private func ownRange(in table: RangeTable) -> NodeRange? {
    table.ranges.values.first { $0.node == node }
  }

  /// - Parameter waits: false to ask for the whole table, which any node gives at once.
  private func nextChange(for feed: NetworkExchange.Feed, waits: Bool) async throws -> RangeTable? {
    do {
      let change = try await shared.newFeeds.interrupting {
        shared.feed.value === feed ? try await poll(waits ? table : RangeTable()) : nil
      }
      return change.flatMap { table.version.lexicographicallyPrecedes($0.version) ? $0 : nil }
    } catch is CancellationError {
      return nil
    }
  }
}
