// Keeps this node's files of the Kubernetes CA as the newest `kubernetes-ca.rotated` says.

import Basics
import Kubernetes
import Lifecycle
import Membership
import NodeKit
import Platform
import Replication
package import Transport

extension CARotator {
  /// Returns the CAs for a stage, from this node's files or those of a peer; nil if no node
  /// that answers has the new one.
  func certificateAuthority(for rotation: CARotation, _ cluster: Cluster) async throws
    -> KubernetesCA?
  {
    if let own = try KubernetesFiles(directory).ca().arranged(for: rotation) { return own }
    for peer in cluster.controlPlane where peer.id != file.nodeID {
      // If a peer fails or sends no usable key, the next one is asked.
      guard
        let answer = try? await call(API.ca, at: peer, timeout: .seconds(5)),
        let key = answer.key,
        let theirs = try? KubernetesCA(
          certificatePEM: answer.certificate, privateKeyPEM: key),
        let arranged = theirs.arranged(for: rotation)
      else { continue }
      return arranged
    }
    return nil
  }

  /// Has the log record a rotation that only this node's files know of.
  package func resumeRotation(_ node: ControlPlane) async throws {
    let ca = try KubernetesFiles(directory).ca()
    let recorded = await node.driver.withReplica { $0.cluster.rotation }
    for step in ca.unrecordedSteps(after: recorded) {
      _ = try await CommandSubmitter(agent).append(
        .rotateCA(step), id: .generate(), actor: settings.name,
        reason: "begun in the cluster that this one succeeds", timeout: .seconds(10))
    }
  }

  /// Brings this node to the stage in the log, and waits until its Kubernetes serves again.
  /// - Parameter generated: the CAs, if this node has just made the new one.
  package func adoptRotation(generated: KubernetesCA? = nil) async throws {
    try await adoptFiles(generated: generated)
    try await agent.supervisor.value?.reloadFiles()
  }

  /// Does the same for the node's files alone.
  package func adoptFiles(generated: KubernetesCA? = nil) async throws {
    let node = try agent.controlPlane("change the Kubernetes CA")
    guard await node.confirm(within: .seconds(10)) else {
      throw Failure("it has no contact to a leader", .timedOut)
    }
    let cluster = await node.cluster()
    guard let rotation = cluster.rotation else { return }
    var wanted = generated?.arranged(for: rotation)
    if wanted == nil { wanted = try await certificateAuthority(for: rotation, cluster) }
    guard let wanted else { throw Failure("no node that answers has the key of the new CA") }
    func isAdopted() throws -> Bool {
      let own = try KubernetesFiles(directory).ca()
      return (own.certificatePEM, own.privateKeyPEM) == (
        wanted.certificatePEM, wanted.privateKeyPEM
      )
    }
    // The command and `CAKeeper` may come here at the same time.
    if try changes.current == .caRotation || !isAdopted() {
      try await changes.begin(.caRotation, after: .caRotation)
      defer { changes.end() }
      guard case .controlPlane(let current) = mode, current === node, !isStopping else { return }
      // What was wanted before the wait may be outdated.
      if try !isAdopted(), node.memberDirectory.rotation == rotation {
        try await agent.apply(.newCA(wanted, rotation.stage))
      }
    }
  }
}

extension KubernetesCA {
  /// Returns these CAs as a stage needs them; nil if the new one is not among them.
  fileprivate func arranged(for rotation: CARotation) -> KubernetesCA? {
    let fingerprint = rotation.certificate.description
    guard let new = parts.first(where: { $0.fingerprint == fingerprint }) else { return nil }
    return switch rotation.stage {
    case .trusted: signing(with: rotation.previous.description) ?? new
    case .signing: signing(with: fingerprint)
    // An operator may have added certificates since.
    case .finished:
      parts.count == 1 && Self.certificates(inPEM: certificatePEM)["\(rotation.previous)"] == nil
        ? self : new
    }
  }

  /// Returns the steps that these CAs have behind them, and that a log lacks. The log of a
  /// restored cluster begins without a rotation, whatever its files have.
  func unrecordedSteps(after recorded: CARotation?) -> [CARotation] {
    guard let (old, new) = succession, let certificate = Digest(new.fingerprint),
      let previous = Digest(old.fingerprint)
    else { return [] }
    let first = CARotation(
      stage: .trusted, certificate: certificate, previous: previous,
      expires: new.end)
    let later = fingerprint == new.fingerprint ? [first.at(.signing)] : []
    return recorded == nil ? [first] + later : recorded == first ? later : []
  }
}
