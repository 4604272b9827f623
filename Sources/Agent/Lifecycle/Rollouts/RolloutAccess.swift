package import Basics
package import Membership
package import NodeKit

/// What a server needs to begin, steer and follow a rollout.
package protocol RolloutAccess: ActingNode {
  /// Returns the directory of the Kubernetes that runs here; nil if there is none.
  func programDirectory() async -> String?
  /// Appends an event. It outlasts a change of the leader.
  func append(_ event: SetupEvent, actor: String, reason: String) async throws
  /// Returns the refusal of a request that a control-plane node is too old for; nil if none is.
  func outdated(_ request: Request) async throws -> Refusal?
  /// Stores a new key for Secrets, and returns the value of the setting that names it.
  func storeNewSecretsKey() throws -> String

  /// Throws why this node could not take its turn.
  /// - Returns: the release that it would run after an upgrade; else an empty text.
  func checkOwnTurn(in plan: RolloutPlan, withFiles: Bool) async throws -> String
  /// Returns whether this machine's operating system asks for a reboot.
  func isRebootRequired() async throws -> Bool
  /// Returns whether this node is in the middle of its turn in the upgrade of muster.
  func isInstalling() async throws -> Bool
  /// Throws if an address or an add-on of the plan cannot work. Returns notes for the operator.
  func checkFeatures(for plan: RolloutPlan, in cluster: Cluster) async throws -> [String]
  /// Tries a new target for backups, and fetches what add-ons need. Returns notes, too.
  func prepareFeatures(for plan: RolloutPlan, in cluster: Cluster) async throws -> [String]
  /// Returns what the drains of these members would do to their pods.
  func drainWarnings(on members: [Member]) async -> [String]
  /// Returns the budgets that hold up a member's drain; none if it is not being drained.
  func drainObstacles(of member: Member) async -> [String]

  /// Waits until the add-ons of a plan that run as pods work.
  /// - Returns: why new pods fail while the old ones serve; nil if they work.
  func awaitPods(of plan: RolloutPlan, report: ProgressHandler) async throws -> String?
  /// Returns the changes of a plan that replace the pods of add-ons.
  func changesToPods(in plan: RolloutPlan) -> [Setting]
  /// Waits for a while until the API answers at a floating address.
  func awaitAPI(at address: Address) async
}
