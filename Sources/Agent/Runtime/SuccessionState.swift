package import Basics
import Membership
package import NodeKit
package import Projections

/// What a node knows of clusters that succeed others. In memory only, since peers repeat it.
package struct SuccessionState: Sendable {
  /// The time for which a machine counts as running after an answer.
  package static let expiry: Duration = .seconds(60)
  /// The cluster whose history this one continues, if this node formed it.
  package var predecessor: Succession?
  /// Machines of the old cluster, and when each last answered.
  package var running: [String: Instant] = [:]
  /// The cluster that succeeds this one, and when that information expires.
  package var successor: (notice: SuccessionNotice, end: Instant)?
  /// Invited workers: how often, and when each may be invited again.
  var invited: [String: (count: Int, next: Instant)] = [:]

  /// Returns whether to invite that worker now. The pauses grow, since each invitation is an event
  /// in the log.
  package mutating func mayInvite(_ name: String, now: Instant) -> Bool {
    let (count, next) = invited[name] ?? (0, .zero)
    guard now >= next else { return false }
    invited[name] = (count + 1, now + .seconds(15 << min(count, 8)))
    return true
  }

  func alerts(_ directory: MemberDirectory, at now: Instant) -> [Alert] {
    // Machines that have joined this cluster must not be told to leave it.
    let members = Set(directory.members.map(\.cluster.description))
    let joined = Set(
      (predecessor?.machines ?? []).filter { members.contains($0.address) }.map(\.name))
    let names = running.filter { now < $0.value + Self.expiry && !joined.contains($0.key) }.keys
    // This node may have joined the new cluster meanwhile.
    let own = successor.flatMap {
      now < $0.end && $0.notice.proof.source == directory.cluster.description
        ? $0.notice.alert : nil
    }
    return [own, predecessor?.alert(running: names.sorted())].compactMap(\.self)
  }
}

extension Succession {
  /// Returns the alert about machines that still run in the old cluster; nil if there are none.
  func alert(running: [String]) -> Alert? {
    guard !running.isEmpty else { return nil }
    // Workers follow only a proof that a node of their control plane has signed.
    let isSigned = proof.isSigned(byOneOf: Set(machines.compactMap { Digest($0.key) }))
    let workers = machines.filter { isSigned && !$0.isControlPlane }.map(\.name)
    let others = running.filter { !workers.contains($0) }
    let fix =
      others.isEmpty
      ? "wait: workers join by themselves two minutes after they lost their old control plane"
      : "muster leave --local on \(joinedList(others, "and")), then muster join there with a "
        + "string from muster add-node here; to keep cluster \(proof.source) instead, stop this "
        + "agent"
    let verb = running.count == 1 ? "still runs as a member" : "still run as members"
    return Alert(
      ConditionID(kind: Alert.predecessor),
      text: "\(joinedList(running, "and")) \(verb) of cluster \(proof.source), whose history this "
        + "one (\(proof.cluster)) continues", fix: fix)
  }
}

extension SuccessionNotice {
  /// The alert that members of the old cluster show.
  package var alert: Alert {
    Alert(
      ConditionID(kind: Alert.successor),
      text: "cluster \(proof.source) went on as another cluster, \(proof.cluster), which \(name)"
        + " (\(address)) began with its history up to index \(proof.index): what changes here does"
        + " not reach it",
      fix: "keep one of the two: for cluster \(proof.cluster), muster leave --local here, then"
        + " muster join with a string of muster add-node on \(name); for this one, stop the agent"
        + " of \(name)")
  }
}
