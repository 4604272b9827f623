// Maintenance and the cluster's policy. Neither is refused for its effect on fault tolerance, since
// neither changes roles by itself: `RolePolicy` does, and only where that lowers nothing.

package import Basics

extension Cluster {
  func enterMaintenance(_ request: Command.EnterMaintenance, _ context: DecisionContext)
    throws(Refusal) -> Decision
  {
    let member = try activeMember(request.target)
    if let duration = request.duration, !Self.maintenanceDurations.contains(duration) {
      throw .requestInvalid("maintenance lasts from 1 s to 366 days, or until it is ended")
    }
    let until = request.duration.map { context.clock + $0 }
    if let maintenance = member.maintenance, maintenance.until == until {
      return already(maintenance.index)
    }
    return context.accepted(.maintenanceEntered(MaintenanceEntered(node: member.id, until: until)))
  }

  func exitMaintenance(_ target: String, _ context: DecisionContext) throws(Refusal) -> Decision {
    let member = try activeMember(target)
    if member.maintenance == nil { throw .notInMaintenance(member.name) }
    return context.accepted(.maintenanceExited(MaintenanceExited(node: member.id)))
  }

  func decide(_ change: PolicyChanged, _ context: DecisionContext) throws(Refusal) -> Decision {
    let changed = policy.changed(by: change)
    if let reason = changed.invalidReason { throw .policyInvalid(reason) }
    if changed == policy { return already(policyIndex) }
    return context.accepted(.policyChanged(change))
  }

  /// Returns a node whose maintenance has expired at this time, if there is one.
  package func memberWithExpiredMaintenance(at: Timestamp) -> Member? {
    members.inMaintenance.lazy.compactMap { members[$0] }.first { member in
      member.maintenance?.until.map { $0 <= at } == true
    }
  }

  private static let maintenanceDurations = Duration.seconds(1)...Duration.seconds(366 * 86_400)

  /// Returns the active node with this name, id or address.
  package func activeMember(_ target: String) throws(Refusal) -> Member {
    let member = try resolve(target)
    guard member.isActive else { throw .nodeUnknown(target, gone: departed(member.id)) }
    return member
  }
}
