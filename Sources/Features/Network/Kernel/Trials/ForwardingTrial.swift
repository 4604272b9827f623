package import Basics
import Platform
package import Projections

/// A TCP port that the firewall's rules translate to those of pods.
package struct ForwardedAddress: Equatable, Sendable {
  /// A Service's full name, or the id of a pod's sandbox.
  package let owner: String
  package let address: Address
  /// All pods to which it may lead.
  package let pods: [Address]

  package init(of owner: String, at address: Address, to pods: [Address]) {
    self.owner = owner
    self.address = address
    self.pods = pods
  }
}

/// Looks for an address that does not answer although all of its pods do.
///
/// So an application's own fault, a NetworkPolicy and a dead machine fail nothing: each of them
/// silences a pod at its own address, too.
package struct ForwardingTrial: Sendable {
  /// The addresses of one round. Its cost does not grow with their number.
  private static let share = 32
  /// A Service chooses a pod at random, and may have lost only one. So a suspect gets this many
  /// connections for each pod.
  private static let repeats = 8
  private static let mostRepeats = 256

  private let sender: any ProbeSender
  private var turn = 0
  /// The address that has failed the last attempt.
  package private(set) var suspect: ForwardedAddress?

  package init(from sender: any ProbeSender) { self.sender = sender }

  /// Tries the suspect, or else some addresses in turn.
  /// - Parameter alert: describes a failure, with the reason that it gets.
  package mutating func attempt(
    _ targets: [ForwardedAddress], alert: (ForwardedAddress, String) -> Alert
  ) async -> ProbeOutcome {
    let earlier = exchange(&suspect, with: nil)
    // Rules need some time to follow a change of the pods, so the failure has to begin anew.
    guard earlier.map(targets.contains) ?? !targets.isEmpty else { return .skipped }
    let chosen = earlier.map { [$0] } ?? nextShare(of: targets)
    let first = await withTaskGroup(of: (ForwardedAddress, String)?.self) { [self] attempts in
      for target in chosen {
        attempts.addTask { await fault(of: target, isSuspect: earlier != nil).map { (target, $0) } }
      }
      var found: (ForwardedAddress, String)?
      for await result in attempts { found = found ?? result }
      return found
    }
    guard let (target, reason) = first else { return .passed }
    suspect = target
    return .failed(alert(target, reason))
  }

  private mutating func nextShare(of targets: [ForwardedAddress]) -> [ForwardedAddress] {
    let places = turn..<turn + min(Self.share, targets.count)
    turn = places.upperBound % targets.count
    return places.map { targets[$0 % targets.count] }
  }

  private func fault(of target: ForwardedAddress, isSuspect: Bool) async -> String? {
    let perPod = isSuspect ? Self.repeats : 1
    let times = isSuspect ? min(perPod * target.pods.count, Self.mostRepeats) : 1
    guard let reason = await failure(at: target.address, times: times) else { return nil }
    // As often as the address, or an overloaded pod would pass here by chance.
    for pod in target.pods where await failure(at: pod, times: perPod) != nil { return nil }
    return reason
  }

  private func failure(at address: Address, times: Int) async -> String? {
    do throws(Failure) {
      for _ in 0..<times { try await sender.knock(at: address.host, port: address.port) }
      return nil
    } catch {
      return "\(error)"
    }
  }
}
