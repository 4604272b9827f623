package import Basics
import Membership

/// What one leader has tried for one group of claims, from its machine's death until a pod has
/// started again. Only a trial shows whether a node has room, and whether the scheduler takes it.
package struct RestoreAttempts: Sendable {
  /// What to try now.
  package enum Action: Equatable, Sendable {
    case restore(on: String)
    /// The scheduler refuses the node that has the data, and another one has had no try.
    case withdraw
  }

  /// Once each node has had a try, the pause doubles from the first to the second.
  private static let pauses = Duration.seconds(10)...Duration.seconds(300)
  /// A pod keeps the scheduler's verdict from before its volume arrived for some seconds, and other
  /// pods may have to end for it.
  private static let arrivalLimit = Duration.seconds(60)

  private var outage: UInt64?
  /// By the names of nodes.
  private var tries: [String: Int] = [:]
  private var nextTry = Instant.zero
  private var arrivalDeadline: Instant?
  /// The pod that the scheduler refuses after the restore, with its reason.
  package private(set) var refusal: String?

  package init() {}

  /// The number of tries so far; 0 once the restore is final.
  package var count: Int { tries.values.reduce(0, +) }

  /// Returns what to try, and counts that try; nil if there is nothing to do now.
  package mutating func next(for restore: AutomaticRestore, at now: Instant) -> Action? {
    refusal = nil
    if let index = restore.outage, index != outage {
      self = RestoreAttempts()
      outage = index
    }
    if let node = restore.offeringNode {
      // An earlier leader may have begun it.
      tries[node] = tries[node] ?? 1
      let deadline = arrivalDeadline ?? now + Self.arrivalLimit
      arrivalDeadline = deadline
      guard case .refused(let pod, let reason) = restore.arrival, now >= deadline else {
        return nil
      }
      refusal = "the scheduler does not place \(pod) on \(node) (\(reason))"
      return restore.targets.contains { tries[$0] == nil } ? .withdraw : nil
    }
    arrivalDeadline = nil
    if restore.outage == nil { self = RestoreAttempts() }
    guard restore.step == .restore else { return nil }
    return choose(among: restore.targets, at: now).map { .restore(on: $0) }
  }

  /// Shortens the pause after a try that has failed for a passing reason.
  package mutating func retrySoon(after now: Instant) { nextTry = now + Self.pauses.lowerBound }

  private mutating func choose(among nodes: [String], at now: Instant) -> String? {
    guard now >= nextTry, let node = nodes.min(by: { tries[$0] ?? 0 < tries[$1] ?? 0 }) else {
      return nil
    }
    let earlier = tries[node] ?? 0
    tries[node] = earlier + 1
    nextTry = now + min(Self.pauses.lowerBound * (1 << min(earlier, 8)), Self.pauses.upperBound)
    return node
  }
}
