package import Logging
package import Membership
import Platform

/// How far the network of the pods is on a node whose cluster has one.
package struct NetworkCondition: Equatable, Sendable {
  /// The node's address among the pods.
  package var address: Host?
  /// Why the network cannot be set up or repaired.
  package var problem: String?

  /// Without arguments, creates the condition of a network that is not set up yet.
  package init(address: Host? = nil, problem: String? = nil) {
    self.address = address
    self.problem = problem
  }

  var isPending: Bool { address == nil && problem == nil }
}

/// The cluster's answer to a machine that asks whether it may start its kubelet. The machine may
/// have been fenced while it was away, and its pods may run elsewhere.
package enum Comeback: Equatable, Sendable {
  case unasked, allowed
  case refused(String)
}

/// What the services beside the components have found out about this node: its network, its images,
/// its fence and its Node. The rules of the components and the status read it.
package final class LocalConditions: Sendable {
  private struct State {
    var network = NetworkCondition()
    var networkVersion = 0
    var imageProblem: String?
    var hasPauseImage = false
    var archives: [String: StoredArchive] = [:]
    var archiveProblem: String?
    var comeback = Comeback.unasked
    var hasNode: Bool?
  }
  private let state = Shared(State())
  private let logger: Logger
  /// Ends the supervisor's pause between two rounds.
  let wakeups = VersionSignal()

  /// Creates the conditions of a node about which nothing is known yet.
  package init(logger: Logger) { self.logger = logger }

  var network: NetworkCondition { state.value.network }
  /// Grows with each change of `network`.
  var networkVersion: Int { state.value.networkVersion }
  var hasNode: Bool? { state.value.hasNode }
  var hasPauseImage: Bool { state.value.hasPauseImage }
  /// The archives that were last applied, by the keys of their settings, and why a new one failed.
  var archives: (applied: [String: StoredArchive], problem: String?) {
    state.withLock { ($0.archives, $0.archiveProblem) }
  }
  /// The last answer of the cluster; `allowed` also once the kubelet runs.
  package var comeback: Comeback { state.value.comeback }

  /// What is wrong with the network and the images.
  var troubles: [String] {
    let state = state.value
    let network = state.network.problem.map { "the network of the pods: \($0)" }
    return [network, state.imageProblem].compactMap(\.self)
  }

  /// Notes how far the network is, and logs a new problem.
  package func noteNetwork(_ condition: NetworkCondition) {
    let before = state.withLock { state in
      if condition != state.network { state.networkVersion += 1 }
      return exchange(&state.network, with: condition)
    }
    guard condition != before else { return }
    if let problem = condition.problem, problem != before.problem {
      logger.error("the network of the pods: \(problem)")
    }
    wakeups.raise()
  }

  /// Notes why an image cannot be imported; nil if all can.
  package func noteImageProblem(_ text: String?) { state.withLock { $0.imageProblem = text } }

  /// Notes that the runtime has got the pause image.
  package func notePauseImage() { state.withLock { $0.hasPauseImage = true } }

  /// Notes that new settings with archives were applied, and why one that has changed failed.
  package func noteArchives(_ archives: [String: StoredArchive], problem: String?) {
    state.withLock { state in
      state.archives = archives
      state.archiveProblem = problem
    }
  }

  /// Notes whether the kubelet may start.
  package func noteComeback(_ answer: Comeback) {
    state.withLock { $0.comeback = answer }
    wakeups.raise()
  }

  /// Notes whether Kubernetes has this node's Node; nil if that is unknown.
  package func noteNode(exists: Bool?) { state.withLock { $0.hasNode = exists } }
}
