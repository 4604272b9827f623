import AgentAPI
import Basics
import KubernetesClient
import KubernetesObjects
import Membership
import NodeKit
import PlainText
import Platform
import VolumeRules

/// Watches whether the scheduler places the pods after a move, and takes the move back if it does
/// not. Only the scheduler knows all of its rules.
struct SchedulingCheck: FeatureOperation {
  /// A pod keeps the verdict from before its volume arrived until the scheduler tries it again, and
  /// other pods may have to end for it.
  private static let limit = Duration.seconds(60)

  let agent: any NodeAccess
  let transfers: [VolumeTransfer]
  let actor: String

  private var moves: [VolumeTransfer] {
    transfers.filter { !$0.isRestore && $0.origin != .alreadyThere }
  }

  /// - Parameter count: how many pods the move has ended.
  /// - Throws: if the scheduler refuses one of their successors.
  func requirePods(_ count: Int, _ report: ProgressHandler) async throws {
    guard count > 0, !moves.isEmpty else { return }
    let deadline = Deadline(after: Self.limit)
    var doubt = "the scheduler has judged no new pod"
    while true {
      let isLast = deadline.hasPassed
      var arrival = PodScheduling.undecided
      do { arrival = try await look(earlier: count) } catch { doubt = "\(error)" }
      if arrival == .placed { return }
      if isLast, case .refused(let pod, let reason) = arrival {
        let why = escapedForDisplay(reason, upTo: 400)
        return try await takeBack(because: "the scheduler does not place \(pod) (\(why))", report)
      }
      if isLast { break }
      try await Task.sleep(for: .milliseconds(500))
    }
    report(ProgressLine(progress: "warning: it is not known whether the pods can run: \(doubt)"))
  }

  private func look(earlier: Int) async throws -> PodScheduling {
    let claims = moves.map(\.claim)
    var pods: [Pod] = []
    for namespace in Set(claims.map { String($0.prefix { $0 != "/" }) }) {
      pods += try await agent.kubernetes.list(ObjectQuery<Pod>(namespace: namespace))
    }
    return PodScheduling(of: claims, among: pods, earlier: earlier)
  }

  private func takeBack(because reason: String, _ report: ProgressHandler) async throws {
    report(ProgressLine(progress: "the move is taken back, since \(reason)"))
    for (node, own) in Dictionary(grouping: moves, by: \.from).sorted(by: { $0.key < $1.key }) {
      var change = VolumeChange(.move, claims: own.map(\.claim))
      change.node = node
      change.isForced = true
      change.reason = "the scheduler did not place its pods"
      do { try await TransferOperation(agent).run(change, actor: actor, report: report) } catch {
        throw Failure("\(reason), and the way back to \(node) has failed: \(error)")
      }
    }
    throw Failure(
      "the move was taken back, since \(reason). Choose another node; to move it all the same, "
        + "add --force", .refused)
  }
}
