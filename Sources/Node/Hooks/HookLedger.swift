// The progress of this node's hooks, in one small file that is replaced atomically. After a crash
// at any time, the hooks of each event run at least once and in order.

package import Basics
import Membership
package import Platform

/// `hooks.json`.
package struct HookLedger: Codable, Equatable, Sendable {
  /// The cluster whose log or server lists the hooks follow.
  package var cluster: String
  /// The last event whose hooks have all run. Nil on a worker, and before the first event: then
  /// hooks start with the next one.
  package var handled: UInt64?
  /// The event after which there have been hooks for incidents. Earlier incidents are not theirs.
  var since: UInt64?
  /// The list of API servers that a worker's hooks know.
  package var list: EndpointsAnswer?
  /// The finished programs of triggers after `handled`: `joined@CLUSTER/12 10-kubeadm`.
  var done: [String] = []
  /// Triggers that are in no log of this node, oldest first.
  var beside: [HookTrigger] = []
  /// Whether the last quorum trigger reported a loss.
  var isQuorumLost = false
  package var failures: [HookFailure] = []
  /// The running hook.
  var child: HookChild?

  /// Returns the content of the file; nil if it does not exist.
  /// - Throws: `Failure` if it is unreadable or damaged.
  package static func load(_ directory: DataDirectory) throws(Failure) -> HookLedger? {
    try directory.record(
      Self.self, in: directory.hookLedger, loss: "hooks that still wait do not run")
  }

  /// Throws if the node has hooks, and their progress cannot be read.
  package static func requireReadable(in directory: DataDirectory) throws(Failure) {
    if HookDirectory.exists(directory) { _ = try load(directory) }
  }

  package func save(_ directory: DataDirectory) throws(Failure) {
    try directory.write(try JSON.encode(self), to: directory.hookLedger)
  }

  /// Prepares the hooks for a new cluster, before the node enters it. They start after the event
  /// at `handled`. Triggers in `beside` remain, except those about the old quorum. Repeated calls
  /// have no further effect.
  package static func startCluster(
    _ cluster: String, after handled: UInt64?, list: EndpointsAnswer? = nil,
    adding trigger: HookTrigger? = nil, _ directory: DataDirectory
  ) throws(Failure) {
    guard HookDirectory.exists(directory) else { return try directory.remove(directory.hookLedger) }
    let old = try load(directory)
    if old?.cluster == cluster { return }
    var next = HookLedger(cluster: cluster, handled: handled, list: list)
    if let old { next.keepStoredTriggers(of: old) }
    if let trigger { next.beside.append(trigger) }
    try next.save(directory)
  }

  /// Prepares the hooks for a new role, before the node takes it. They then follow the log after
  /// `handled`, or a worker's server lists. Repeated calls have no further effect.
  package static func changeRole(
    after handled: UInt64?, list: EndpointsAnswer? = nil, adding trigger: HookTrigger? = nil,
    _ directory: DataDirectory
  ) throws(Failure) {
    guard HookDirectory.exists(directory), let old = try load(directory) else { return }
    var next = HookLedger(cluster: old.cluster, handled: handled, list: list)
    next.keepStoredTriggers(of: old)
    if let trigger { next.add(trigger) }
    try next.save(directory)
  }

  /// Keeps the triggers that do not depend on the log, and their progress.
  private mutating func keepStoredTriggers(of old: HookLedger) {
    beside = old.beside.filter { !$0.isAboutQuorum }
    done = old.done.filter { word in beside.contains { word.hasPrefix($0.key + " ") } }
    failures = old.failures.filter { failure in beside.contains { $0.key == failure.key } }
    child = old.child
  }

  /// Returns whether this node has left the trigger's cluster since.
  func isObsolete(_ trigger: HookTrigger) -> Bool {
    if trigger.isDeparture { return false }
    if trigger.cluster != cluster { return true }
    guard let index = beside.firstIndex(where: { $0.key == trigger.key }) else { return false }
    return beside[index...].contains { $0.isDeparture && $0.cluster == trigger.cluster }
  }

  /// Adds a trigger unless it is present. Only the newest quorum trigger is kept.
  mutating func add(_ trigger: HookTrigger) {
    if trigger.isAboutQuorum {
      beside.removeAll { $0.isAboutQuorum }
      failures.removeAll { $0.hook.isObserved }
      done.removeAll { word in
        HookName.allCases.contains { $0.isObserved && word.hasPrefix($0.rawValue) }
      }
    }
    guard !beside.contains(where: { $0.key == trigger.key }) else { return }
    beside.append(trigger)
  }
}

/// A failed hook and the time of its next attempt.
package struct HookFailure: Codable, Equatable, Sendable {
  /// The key of the trigger.
  var key: String
  var hook: HookName
  var index: UInt64?
  /// The names of the nodes that the trigger is about; nil from earlier versions.
  var about: [String]?
  /// The program in hooks.d; empty if the directory itself is the problem.
  package var program: String
  var reason: String
  var attempts: Int
  /// `nextAttempt` as it is stored, in milliseconds since 1970.
  var next: Int64

  var nextAttempt: Timestamp { Timestamp(milliseconds: next) }

  /// Returns whether the trigger reported the join of a node that has left since.
  func isObsolete(members: some Sequence<MemberDirectory.Entry>) -> Bool {
    guard hook == .joined, let about else { return false }
    return !members.contains { about.contains($0.name) }
  }

  /// `hook joined (index 12): 10-kubeadm failed 3 times: exit code 1; it runs again in 4 s`.
  package func sentence(now: Timestamp) -> String {
    let wait = max(0, (nextAttempt - now + .milliseconds(999)).wholeSeconds)
    return "hook \(hook.rawValue)\(index.map { " (index \($0))" } ?? ""): "
      + "\(program.isEmpty ? "hooks.d" : program) failed "
      + "\(attempts == 1 ? "once" : "\(attempts) times"): \(reason); "
      + (wait == 0 ? "it runs again now" : "it runs again in \(wait) s")
  }

  /// Returns the time until the next attempt: 1 s, 2 s, 4 s and so on, up to 300 s.
  static func retryDelay(after attempts: Int) -> Duration {
    .seconds(min(300, 1 << min(max(attempts, 1) - 1, 9)))
  }
}
