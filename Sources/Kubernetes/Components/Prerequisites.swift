package import Basics
package import Membership
import Platform

/// How far the network of the pods is on a node whose cluster has one.
package struct NetworkProgress: Equatable, Sendable {
  /// The node's address among the pods.
  package var address: Host?
  /// Why the network cannot be set up or repaired.
  package var problem: String?

  /// Without arguments, creates the progress of a network that is not set up yet.
  package init(address: Host? = nil, problem: String? = nil) {
    self.address = address
    self.problem = problem
  }

  var isPending: Bool { address == nil && problem == nil }
}

/// The cluster's answer to a machine that asks whether it may start its kubelet. The machine may
/// have been fenced while it was away, and its pods may run elsewhere.
package enum KubeletStartPermit: Equatable, Sendable {
  case unasked, allowed
  case refused(String)
}

/// What components wait for, as keepers have found it: the node's network, its images, its fence
/// and its Node. The rules of the components read it.
package final class Prerequisites: Sendable {
  private struct State {
    var network = NetworkProgress()
    var networkVersion = 0
    var hasPauseImage = false
    var tarballs: [String: Tarball] = [:]
    var tarballProblem: String?
    var comeback = KubeletStartPermit.unasked
    var hasNode: Bool?
  }
  private let state = Shared(State())
  /// Ends the supervisor's pause between two rounds.
  let wakeups = VersionSignal()

  package init() {}

  var network: NetworkProgress { state.value.network }
  /// Grows with each change of `network`.
  var networkVersion: Int { state.value.networkVersion }
  /// Whether Kubernetes has this node's Node; nil if that is unknown.
  package var hasNode: Bool? { state.value.hasNode }
  var hasPauseImage: Bool { state.value.hasPauseImage }
  /// The tarballs that were last applied, by the keys of their settings, and why a new one failed.
  var tarballs: (applied: [String: Tarball], problem: String?) {
    state.withLock { ($0.tarballs, $0.tarballProblem) }
  }
  /// The last answer of the cluster; `allowed` also once the kubelet runs.
  package var comeback: KubeletStartPermit { state.value.comeback }

  /// Notes how far the network is.
  package func noteNetwork(_ progress: NetworkProgress) {
    let before = state.withLock { state in
      if progress != state.network { state.networkVersion += 1 }
      return exchange(&state.network, with: progress)
    }
    guard progress != before else { return }

    wakeups.raise()
  }

  /// Notes that the runtime has got the pause image.
  package func notePauseImage() {
    let hadImage = state.withLock { exchange(&$0.hasPauseImage, with: true) }
    if !hadImage { wakeups.raise() }
  }

  /// Notes that new settings with tarballs were applied, and why one that has changed failed.
  package func noteTarballs(_ tarballs: [String: Tarball], problem: String?) {
    state.withLock { state in
      state.tarballs = tarballs
      state.tarballProblem = problem
    }
  }

  /// Notes whether the kubelet may start.
  package func noteComeback(_ answer: KubeletStartPermit) {
    state.withLock { $0.comeback = answer }
    wakeups.raise()
  }

  /// Notes whether Kubernetes has this node's Node; nil if that is unknown.
  package func noteNode(exists: Bool?) { state.withLock { $0.hasNode = exists } }
}
