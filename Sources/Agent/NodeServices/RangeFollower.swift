import AgentAPI
import Logging
import Membership
import Platform

/// Claims a range for the pods of this node, and follows the ranges of all nodes.
struct RangeFollower: Sendable {
  let node: NodeID
  /// Waits for a change of the table; nil if none comes for a while.
  let poll: @Sendable (RangeTable) async throws -> RangeTable?
  /// Asks for a number, or has a new address recorded.
  let claim: @Sendable (NodeRange?, PodRanges) async throws -> Void
  let clock: any ServiceClock
  let logger: Logger

  private static let retryInterval = Duration.milliseconds(500)

  /// Reports each change of a table, until the task is cancelled.
  func follow(_ first: RangeTable, in ranges: PodRanges, report: (RangeTable) -> Void) async {
    var table = first
    var own = ownRange(in: first)
    var pause = Duration.zero
    while await clock.sleep(pause) {
      guard let change = await nextChange(of: table, own: own, in: ranges) else {
        pause = Self.retryInterval
        continue
      }
      _ = table.merge(change)
      let atOwnNumber = own?.number.flatMap { table.ranges[$0] }
      own = ownRange(in: change) ?? atOwnNumber
      if own?.node != node { own = nil }
      report(change)
      pause = .zero
    }
  }

  private func ownRange(in table: RangeTable) -> NodeRange? {
    table.ranges.values.first { $0.node == node }
  }

  private func nextChange(of table: RangeTable, own: NodeRange?, in ranges: PodRanges) async
    -> RangeTable?
  {
    do { try await claim(own, ranges) } catch {
      logger.debug("the range of this node's pods is not recorded: \(error)")
      // With a range, the routes to the others do not wait for a majority to record a new address.
      if own == nil { return nil }
    }
    do { return try await poll(table) } catch {
      logger.debug("the ranges of the other nodes are not known: \(error)")
      return nil
    }
  }
}
