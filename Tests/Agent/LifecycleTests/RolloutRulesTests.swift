import AgentAPI
import Basics
import Membership
import Projections
import Testing

@testable import Lifecycle

@Suite("Which rollouts go on without a node") struct RolloutRulesTests {
  /// The voters n1 to n3, and the worker n4.
  private static func cluster(release: String = "0.7.0") -> Cluster {
    let agents = FakeAgents(servers: 3, workers: 1)
    for member in agents.log.cluster.nodes {
      let version = member.record.version.replacing("0.6.0", with: release)
      agents.log.require(
        .refreshEndpoints(
          .init(
            node: member.id, endpoints: member.record.endpoints,
            apiserverReady: member.apiserverReady, version: version)))
    }
    return agents.log.cluster
  }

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

  @Test("Nothing begins at which a leader of release 0.6.0 would wait for good")
  func earlierLeader() {
    let old = Self.cluster(release: "0.6.0")
    let image = Self.plan("image.shop:2", isForced: true)
    #expect(verdict(on: image, without: ["n2"], in: old).contains("0.7.0 on n1 and n3"))
    #expect(verdict(on: image, without: ["n4"], in: old).hasPrefix("note: n4 is left out"))
    #expect(verdict(on: Self.plan("image.shop:2"), without: ["n4"], in: old).hasSuffix("--force"))
    #expect(verdict(on: Self.plan("backup.every"), without: ["n2"], in: old) == leftOut)
  }
}
