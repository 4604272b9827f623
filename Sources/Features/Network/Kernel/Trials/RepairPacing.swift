package import Basics
package import Projections

/// The law for every repair that disturbs pods. It follows only a trial that has shown harm, it
/// waits longer each time, and it stops after three repairs that have not helped.
package struct RepairPacing: Sendable {
  package enum Step: Sendable { case wait, repair, giveUp }

  /// The time that each repair gets to help.
  private static let pauses: [Duration] = [.seconds(30), .seconds(60), .seconds(120)]
  /// A repair has helped once no trial has shown harm for this long. A shorter gap proves nothing,
  /// since a trial that the repair interrupts takes some time to fail again.
  private static let calmTime = Duration.seconds(60)

  private var repairs = 0
  private var next = Instant.zero
  private var calmSince: Instant?
  /// The count of reloads at the last trial without harm, if one has followed the last repair.
  private var reloadsAtCalm: Int?

  package init() {}

  /// Returns what to do after a trial.
  /// - Parameter reloads: how often the firewall was reloaded so far. A repair has also helped if
  ///   its harm has ended, and returns only after a reload.
  package mutating func step(isHarmed: Bool, reloads: Int, at now: Instant) -> Step {
    if let reloadsAtCalm, reloadsAtCalm != reloads { self = RepairPacing() }
    guard isHarmed else {
      let since = calmSince ?? now
      calmSince = since
      reloadsAtCalm = reloads
      if now - since >= Self.calmTime { self = RepairPacing() }
      return .wait
    }
    calmSince = nil
    guard now >= next else { return .wait }
    guard repairs < Self.pauses.count else { return .giveUp }
    next = now + Self.pauses[repairs]
    repairs += 1
    reloadsAtCalm = nil
    return .repair
  }

  /// Returns the report for `giveUp`.
  package static func alert(_ id: ConditionID, on node: String, givingUp harm: String) -> Alert {
    Alert(
      id, of: node,
      text: "on \(node), \(harm). Three repairs have not helped, so muster has stopped them",
      fix: "on \(node), look for the cause: muster doctor; nft list ruleset. Then allow new "
        + "repairs: systemctl restart muster")
  }
}
