import Basics
import FeatureKit
import Kubernetes
import NodeKit
import Platform
import Rules

/// Finds out whether applications have their data after a move, a restore or an undo: the same
/// claims are bound, and the scheduler places their pods. Only the scheduler knows all its rules.
struct ArrivalCheck: FeatureOperation {
  /// The scheduler refuses a pod of the volumes.
  struct Unschedulable: Error, CustomStringConvertible {
    let description: String
  }

  /// A pod keeps the verdict from before its volume arrived until the scheduler tries it again, and
  /// other pods may have to end for it.
  private static let limit = Duration.seconds(60)

  let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  /// - Parameters:
  ///   - count: how many pods have to get a node; nil if the pods do not count.
  /// - Throws: `Unschedulable`, or what else is wrong or unknown.
  func require(volumes: [String], pods count: Int? = 0) async throws {
    let deadline = Deadline(after: Self.limit)
    while true {
      let isLast = deadline.hasPassed
      var doubt: String
      do {
        switch try await look(at: volumes, pods: count) {
        case .complete: return
        case .claimLost(let problem): throw Failure(problem, .damaged)
        case .refused(let pod, let reason):
          doubt = "the scheduler does not place \(pod) (\(escapedForDisplay(reason, upTo: 400)))"
          if isLast { throw Unschedulable(description: doubt) }
        case .undecided(let what): doubt = what
        }
      } catch  where !(error is Unschedulable) && error.exitStatus != .damaged {
        doubt = "it is not known whether the pods can run: \(error)"
      }
      if isLast { throw Failure(doubt, .incomplete) }
      try await Task.sleep(for: .milliseconds(500))
    }
  }

  private func look(at names: [String], pods count: Int?) async throws -> VolumeArrival {
    let volumes = try await agent.kubernetes.list(PersistentVolume.allManaged).filter {
      names.contains($0.fullName)
    }
    var claims: [PersistentVolumeClaim] = []
    var pods: [Pod] = []
    for namespace in Set(volumes.map(\.spec.claimRef.namespace)) {
      claims += try await agent.kubernetes.list(ObjectQuery(namespace: namespace))
      pods += try await agent.kubernetes.list(ObjectQuery(namespace: namespace))
    }
    return VolumeArrival(
      of: names, among: volumes, ObjectList(claims), count == nil ? [] : pods, earlier: count ?? 0)
  }
}
