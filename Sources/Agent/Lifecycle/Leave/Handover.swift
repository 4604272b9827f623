import Basics
package import Membership
import NodeKit
import Platform
import Projections

/// Before a server goes, the others get all that only it has: images, and the files of settings.
/// `leave`, `role`, `remove-node` and their previews share these steps.
package struct Handover: Sendable {
  private let node: any DepartureAccess
  private let replica: any ReplicaAccess

  package init(_ node: any DepartureAccess, _ replica: any ReplicaAccess) {
    self.node = node
    self.replica = replica
  }

  /// Returns the sentences for a preview.
  package func notes(about member: Member) async -> [String] {
    let (cluster, health) = await replica.observed()
    guard member.isControlPlane, cluster.controlPlane.count > 1 else { return [] }
    // The command itself asks again, waits, and names the reason.
    let only =
      await TimeLimit.run(.seconds(1)) {
        try? await onlyCopies(on: member, in: cluster, fetches: false)
      } ?? nil
    var notes: [String] = []
    if cluster.setup.since != nil, only?.isEmpty != true {
      notes.append(LeaveMessages.handoverPreview(only.map { Array($0.keys) }, on: member.name))
    }
    let stranded = HandoverRules.workers(strandedBy: member, in: cluster, health).prefix(5)
    return notes
      + stranded.map { LeaveMessages.strandedWorker($0.name) }
  }

  /// Waits until the other servers have all that a member has, and throws if something is left.
  func require(of member: Member, within time: Countdown, report: ProgressHandler) async throws {
    try await requireLeader(for: member, within: time)
    // A member that is out of contact can hand nothing over.
    guard await replica.observed().health.isInContact(with: member) else { return }
    guard let left = try await finish(of: member, within: time, report: report) else { return }
    throw LeaveMessages.handoverUnfinished(left)
  }

  /// The servers compare their files with a confirmed log, so a handover needs a leader.
  private func requireLeader(for member: Member, within time: Countdown) async throws {
    guard await !HandoverRules.successors(of: member, in: replica.cluster()).isEmpty else { return }
    while replica.leader == nil {
      if node.changes.isCancelled { throw APIError.cancelled }
      if time.hasEnded || node.isStopping { throw LeaveMessages.handoverWithoutLeader }
      try await node.pause(.milliseconds(100))
    }
  }

  /// Has a member hand over what it still can before its removal.
  /// - Returns: what is lost, as a sentence; nil if nothing is.
  func salvage(of member: Member, within limit: Duration) async throws -> String? {
    let isInContact = await replica.observed().health.isInContact(with: member)
    guard replica.leader != nil, isInContact || member.isSuspected else { return nil }
    return try await finish(of: member, within: node.countdown(isInContact ? limit : .zero)) { _ in
    }
  }

  /// Returns what is left when the time is over, as a sentence; nil as soon as nothing is.
  private func finish(of member: Member, within time: Countdown, report: ProgressHandler)
    async throws -> String?
  {
    var failures: [String: String] = [:]
    var reported = ""
    while true {
      let left: String
      do {
        let only = try await onlyCopies(on: member, in: replica.cluster(), fetches: true)
        guard let first = only.min(by: { $0.key < $1.key }) else { return nil }
        failures.merge(only.filter { HandoverRules.isFailure($0.value) }) { _, new in new }
        let copies = LeaveMessages.onlyCopies(Array(only.keys), on: member.name)
        left = escapedForDisplay("\(copies): \(failures[first.key] ?? first.value)")
      } catch {
        left = escapedForDisplay(LeaveMessages.handoverUnknown(error))
      }
      if node.changes.isCancelled { throw APIError.cancelled }
      if time.hasEnded || node.isStopping { return left }
      if left != reported { report(ProgressLine(progress: "waiting: \(left)")) }
      reported = left
      try await node.pause(.milliseconds(500))
    }
  }

  /// Returns what no other server has, each with a reason. Throws if none of them answers.
  private func onlyCopies(on member: Member, in cluster: Cluster, fetches: Bool) async throws
    -> [String: String]
  {
    let route = API.takeOver.with(.nodeID, member.id).with(.fetch, fetches)
    var common: [String: String]?
    var problems: [String] = []
    for other in HandoverRules.successors(of: member, in: cluster) where common?.isEmpty != true {
      do {
        let lacks = try await node.call(route, at: other, timeout: .seconds(8)) {
          try await node.takeOver(from: member.id, fetches: fetches)
        }
        common = common?.filter { lacks[$0.key] != nil } ?? lacks
      } catch {
        problems.append("\(other.name): \(error)")
      }
    }
    if let common { return common }
    guard problems.isEmpty else { throw Failure(problems.joined(separator: "; "), .timedOut) }
    return [:]
  }
}
