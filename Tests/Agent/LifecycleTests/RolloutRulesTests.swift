import Basics
import Membership
import NodeKit
import Projections
import Testing

@testable import Lifecycle

@Suite("Which rollouts go on without a node") struct RolloutRulesTests {
  /// The voters n1 to n3, and the worker n4.
  private static func cluster() -> Cluster { FakeAgents(servers: 3, workers: 1).log.cluster }

  private static func plan(_ key: String, isForced: Bool = false) -> RolloutPlan {
    var plan = RolloutPlan(changing: [Setting(key, "on")])
    plan.isForced = isForced
    return plan
  }

  /// Returns the notes, or the refusal.
  private func verdict(
    on plan: RolloutPlan, without away: Set<String>, in cluster: Cluster = Self.cluster(),
    error: APIError = APIError("no answer", .unreachable)
  ) -> String {
    let answers = RolloutRules.asked(about: plan, in: cluster).map {
      RolloutRules.Answer($0, away.contains($0.name) ? .failure(error) : .success(""))
    }
    do {
      return try RolloutRules.judge(answers, about: plan, in: cluster).notes.joined()
    } catch {
      return APIError(describing: error).error
    }
  }

  private let leftOut = "note: n2 is left out, and catches up when it is back: no answer"
  private let needed = "Start or remove it, and repeat the command"

  @Test(
    "Images, add-ons and settings that restart nothing need a majority of the voters",
    arguments: ["image.shop:2", "ingress", "dns", "registry.docker.io", "backup.every"])
  func quorum(key: String) {
    #expect(verdict(on: Self.plan(key), without: ["n2"]) == leftOut)
    #expect(!verdict(on: Self.plan(key), without: ["n4"]).contains("nothing was changed"))
    #expect(verdict(on: Self.plan(key), without: ["n2", "n3"]).hasSuffix(needed))
    let objection = APIError("its disk is full", .refused)
    #expect(verdict(on: Self.plan(key), without: ["n2"], error: objection).hasSuffix("is full"))
  }

  @Test(
    "A setting that restarts components advises --force, and goes on with it",
    arguments: ["api-names", "kubelet.v", "containerd.log-level"])
  func forced(key: String) {
    #expect(verdict(on: Self.plan(key), without: ["n2"]).hasSuffix("add --force"))
    #expect(verdict(on: Self.plan(key, isForced: true), without: ["n2"]) == leftOut)
  }

  @Test(
    "No server may miss a reboot, an upgrade or a key for Secrets",
    arguments: [
      RolloutPlan(.reboot), RolloutPlan(.upgrade), plan(SettingKey.nextSecretsKey),
      plan(SettingKey.hardening), plan(SettingKey.ownEncryption),
    ], [false, true])
  func refused(plan: RolloutPlan, isForced: Bool) {
    var plan = plan
    plan.isForced = isForced
    #expect(verdict(on: plan, without: ["n2"]).hasSuffix(needed))
  }

  @Test("A worker that is refused for its release counts as away")
  func outdated() {
    func verdict(isForced: Bool) -> String {
      self.verdict(
        on: Self.plan("kubelet.v", isForced: isForced), without: ["n4"],
        error: RolloutMessages.outdated)
    }
    #expect(verdict(isForced: false).hasSuffix("add --force"))
    #expect(verdict(isForced: true).hasPrefix("note: n4 is left out"))
  }
}
